{{- if (.Values.logins).secretName }}
# The second Job fills it. With this copy, a pod can restart after the Secret of logins.secretName has changed.
apiVersion: v1
kind: Secret
metadata:
  {{- include "milena.metadata" (list . (printf "%s-password-in-use" (include "milena.name" .))) | nindent 2 }}
{{- end }}
