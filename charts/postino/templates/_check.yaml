{{- $full := include "postino.fullname" . -}}
{{- $greets := list -}}
{{- $greeting := dict "smtp" (printf "220_%s" .Values.hostname) "submission" (printf "220_%s" .Values.hostname) "imap" "*_OK" "pop3" "+OK" -}}
{{- range $name, $service := .Values.services -}}
{{- if and $service.enabled (hasKey $greeting $name) -}}
{{- /* Only the ports that greet in plain text. */ -}}
{{- with index $service.ports $name -}}
{{- $greets = append $greets (printf "%s=%s-%s.%s:%d=%s" $name $full $name (include "postino.domain" $) (int .) (index $greeting $name)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
apiVersion: v1
kind: Pod
metadata:
  {{- include "postino.hookMetadata" (list . (printf "%s-check" $full) "check" (include "postino.testHook" . | fromYaml)) | nindent 2 }}
spec:
  {{- include "postino.hookPodLimits" $ | nindent 2 }}
  {{- include "postino.command" (dict "at" . "name" "check" "restart" "Never" "env" (dict
        "STORES" (include "postino.storeEndpoints" . | fromJsonArray | join " ")
        "GREETS" (join " " $greets))) | nindent 2 }}

{{- /* The annotations of a test pod. Helm 3 deletes a hook before `helm test --logs` reads it, so the pod stays. */ -}}
{{- define "postino.testHook" -}}
helm.sh/hook: test
helm.sh/hook-delete-policy: before-hook-creation
{{- end -}}
