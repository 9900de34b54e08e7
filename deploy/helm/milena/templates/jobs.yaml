# Runs while the earlier release is still in place. If it fails, Helm changes nothing.
{{ include "milena.job" (dict "context" . "name" "upgrade" "account" "upgrade" "events" "pre-install,pre-upgrade,pre-rollback" "weight" 0 "arguments" (list "prepare")) }}
---
# Replaces one pod after the other. Then it creates topics, users and ACLs.
{{ include "milena.job" (dict "context" . "name" "rollout" "account" "rollout" "events" "post-install,post-upgrade,post-rollback" "weight" 0 "arguments" (list "finish") "keepsLog" true) }}
