{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "postino.metadata" (list . (include "postino.serviceAccount" .) "config") | nindent 2 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
{{- /* Only the pods that use a bucket get its role. */}}
{{- range $component := list "store" "archive" "backup" }}
{{- $account := (include "postino.bucketOf" (list $ $component) | fromJson).serviceAccount | default dict }}
{{- if $account.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "postino.metadata" (list $ $account.name (ternary "store" $component (eq $component "archive"))) | nindent 2 }}
  {{- with $account.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
{{- end }}
