{{/* How many seconds a length is, such as 1h30m. */}}
{{- define "postino.seconds" -}}
{{- $units := dict "d" 86400 "h" 3600 "m" 60 "s" 1 "ms" 0.001 -}}
{{- $sum := 0 -}}
{{- range regexFindAll "[0-9]+(ms|[dhms])" . -1 -}}
{{- $sum = add $sum (mulf (regexFind "[0-9]+" .) (get $units (regexFind "[a-z]+" .)) | ceil) -}}
{{- end -}}
{{- $sum -}}
{{- end -}}

{{/*
How many seconds before its end there is an alert for a certificate: (list $ "mail"), as metrics call it. What
cert-manager makes for the chart is renewed when renewBefore is left; with half of that, the renewal is late.
*/}}
{{- define "postino.certificateNotice" -}}
{{- $ := index . 0 -}}
{{- $name := index . 1 -}}
{{- $week := 604800 -}}
{{- $tls := ternary $.Values.tls $.Values.grpc.tls (eq $name "mail") -}}
{{- $made := ternary $.Values.tls.certManager.enabled (not $.Values.grpc.tls.existingSecrets) (eq $name "mail") -}}
{{- with index $.Values.prometheusRule.certificateNotice $name -}}
{{- include "postino.seconds" . -}}
{{- else -}}
{{- ternary (min $week (div (include "postino.seconds" $tls.certManager.renewBefore) 2)) $week $made -}}
{{- end -}}
{{- end -}}

{{/* The age in seconds at which a backup's pin raises an alert. */}}
{{- define "postino.pinAge" -}}
{{- with .Values.prometheusRule.pinAge -}}
{{- include "postino.seconds" . -}}
{{- else -}}
{{- mul (add 60 (int .Values.backup.keep.days)) 86400 -}}
{{- end -}}
{{- end -}}
