{{- /* These hooks run one after the other, once all nodes have stopped. No rollback repeats them. */}}
{{- if (.Values.recovery).enabled }}
{{- $recovery := .Values.recovery }}
{{- $hook := dict "context" . "account" "rollout" "events" "post-install,post-upgrade" }}
{{- range $group := include "milena.groups" . | fromYamlArray }}
{{- range $number := until (int $group.count) }}
{{- $id := add $group.firstId $number | toString }}
{{- if not (has $id ($recovery.lost | default list | toStrings)) }}
---
# The Job of this node fills it.
apiVersion: v1
kind: Secret
metadata:
  {{- include "milena.metadata" (list $ (printf "%s-survey-%s" (include "milena.name" $) $id)) | nindent 2 }}
---
{{- $arguments := list "recover" (ternary "survey" "apply" (not $recovery.plan)) $id }}
{{- $claim := printf "data-%s-%d" $group.name $number }}
{{ include "milena.job" (merge (dict "name" (print "node-" $id) "weight" 1 "arguments" $arguments "claim" $claim "resources" $group.resources) $hook) }}
{{- end }}
{{- end }}
{{- end }}
{{- if not $recovery.plan }}
---
{{ include "milena.job" (merge (dict "name" "plan" "weight" 2 "arguments" (list "recover" "plan") "keepsLog" true) $hook) }}
{{- end }}
{{- end }}
