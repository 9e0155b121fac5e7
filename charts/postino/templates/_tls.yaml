{{- if .Values.tls.certificate }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "postino.metadata" (list . (include "postino.tlsSecret" .) "tls") | nindent 2 }}
type: kubernetes.io/tls
stringData:
  tls.crt: |
    {{- .Values.tls.certificate | trim | nindent 4 }}
  tls.key: |
    {{- .Values.tls.key | trim | nindent 4 }}
{{- else if .Values.tls.certManager.enabled }}
{{- $names := concat (include "postino.hosts" . | fromJsonArray) .Values.tls.certManager.dnsNames }}
{{- range $suffix := ternary (list "" "-rsa") (list "") .Values.tls.certManager.rsa }}
{{- if $suffix }}
---
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "postino.metadata" (list $ (print (include "postino.fullname" $) $suffix) "tls") | nindent 2 }}
spec:
  secretName: {{ include "postino.tlsSecret" $ }}{{ $suffix }}
  issuerRef:
    {{- toYaml $.Values.tls.certManager.issuerRef | nindent 4 }}
  dnsNames:
    {{- toYaml ($names | uniq) | nindent 4 }}
  duration: {{ $.Values.tls.certManager.duration }}
  renewBefore: {{ $.Values.tls.certManager.renewBefore }}
  privateKey:
    algorithm: {{ ternary "ECDSA" "RSA" (empty $suffix) }}
    size: {{ ternary 256 2048 (empty $suffix) }}
    rotationPolicy: Always
{{- end }}
{{- end }}
