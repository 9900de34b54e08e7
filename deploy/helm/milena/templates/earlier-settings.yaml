{{- /*
The pods of an earlier chart mount this ConfigMap, and the Jobs keep it until those are gone. It is
repeated here, since Helm 3 cannot roll back to an object that exists outside the present revision.
*/}}
{{- $name := include "milena.name" . }}
{{- $files := (lookup "v1" "ConfigMap" .Release.Namespace $name).data | default dict }}
{{- if and .Release.IsUpgrade (hasKey $files "wait-for-others") }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "milena.metadata" (list . $name) | nindent 2 }}
data: {{- toYaml $files | nindent 2 }}
{{- end }}
