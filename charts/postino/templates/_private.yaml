{{- range $name, $_ := include "postino.privatePorts" . | fromJson }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "postino.metadata" (list $ (printf "%s-%s" (include "postino.fullname" $) $name) "ingress") | nindent 2 }}
spec:
  type: ClusterIP
  {{- if $.Values.network.dualStack }}
  ipFamilyPolicy: PreferDualStack
  {{- end }}
  selector:
    {{- include "postino.selector" $ | nindent 4 }}
    app.kubernetes.io/component: ingress
  ports:
    - name: {{ $name }}
      port: {{ index $.Values $name "port" | int }}
      targetPort: {{ $name }}
{{- end }}
