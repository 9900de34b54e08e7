{{- $name := include "milena.name" . }}
{{- if ne (toString (.Values.serviceAccount).create) "false" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "milena.metadata" (list . (include "milena.serviceAccount" .)) | nindent 2 }}
  {{- with (.Values.serviceAccount).annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}

{{- $sets := list }}
{{- $pods := list }}
{{- $claims := list }}
{{- $surveys := list }}
{{- range $group := include "milena.groups" . | fromYamlArray }}
{{- $sets = append $sets $group.name }}
{{- range until (int $group.count) }}
{{- $pods = append $pods (printf "%s-%d" $group.name .) }}
{{- $claims = append $claims (printf "data-%s-%d" $group.name .) }}
{{- $surveys = append $surveys (printf "%s-survey-%d" $name (add $group.firstId .)) }}
{{- end }}
{{- end }}

{{- /*
The account of the first Job exists only while Helm waits for that Job, which so cannot act for an
upgrade that was given up. The second Job outlasts Helm's timeout, and so does its account.
*/}}
{{- range $job := ternary (list "upgrade" "rollout") list (not (.Values.jobs).serviceAccountName) }}
{{- $metadata := include "milena.metadata" (list $ (printf "%s-%s" $name $job)) | fromYaml }}
{{- $_ := set $metadata.labels "milena/job" $job }}
{{- if eq $job "upgrade" }}
{{- $_ := set $metadata "annotations" (dict "helm.sh/hook" "pre-install,pre-upgrade,pre-rollback" "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded") }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- toYaml $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- toYaml $metadata | nindent 2 }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], verbs: [list] }
  - { apiGroups: [apps], resources: [statefulsets], verbs: [patch], resourceNames: {{ toJson $sets }} }
  - { apiGroups: [""], resources: [pods], verbs: [list] }
  - { apiGroups: [""], resources: [pods], verbs: [delete], resourceNames: {{ toJson $pods }} }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list, patch] }
  - { apiGroups: [""], resources: [services], verbs: [get], resourceNames: [{{ $name }}] }
  - { apiGroups: [""], resources: [configmaps], verbs: [create] }
  - { apiGroups: [""], resources: [configmaps], verbs: [get, patch, delete], resourceNames: [{{ $name }}, {{ $name }}-state] }
  {{- if eq $job "upgrade" }}
  - { apiGroups: [apps], resources: [statefulsets], verbs: [create] }
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get, delete], resourceNames: {{ toJson $sets }} }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, delete], resourceNames: {{ toJson $claims }} }
  - { apiGroups: [batch], resources: [jobs], verbs: [get, delete], resourceNames: [{{ $name }}-rollout] }
  {{- else if ($.Values.recovery).enabled }}
  - { apiGroups: [""], resources: [secrets], verbs: [get, patch], resourceNames: {{ toJson $surveys }} }
  {{- else if ($.Values.logins).secretName }}
  - { apiGroups: [""], resources: [secrets], verbs: [get, patch], resourceNames: [{{ $name }}-password-in-use] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- toYaml $metadata | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $metadata.name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $metadata.name }}, namespace: {{ quote $metadata.namespace }} }
{{- end }}
