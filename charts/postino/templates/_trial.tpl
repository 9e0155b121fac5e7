{{/* The notes of a trial. tests/pods/readme.py runs every line that is indented by three spaces, in one shell. */}}
{{- define "postino.trial.notes" -}}
{{- $full := include "postino.fullname" . -}}
{{- $kubectl := printf "kubectl -n %s" .Release.Namespace -}}
{{- $accounts := include "postino.provision.generated" . | fromJsonArray -}}
{{- $from := index $accounts 0 -}}
{{- $to := index $accounts 1 -}}
{{- $curl := "curl -sS --insecure --retry 10 --retry-connrefused" -}}
This is a trial: certificates are self-signed, gRPC between the pods has neither TLS nor authentication, and no port is
exposed outside the cluster. Run these commands in one shell.

1. Wait for the pods, send a test message, and forward Jaeger's port. Open the URL that the test prints after "trace":

   {{ $kubectl }} wait deployment -l app.kubernetes.io/instance={{ .Release.Name }} --for=condition=Available --timeout=10m
{{- if .Values.probe.test }}
   helm -n {{ .Release.Namespace }} test {{ .Release.Name }} --logs
{{- else }}
   {{ $kubectl }} exec {{ $full }}-store-0 -- postino probe
{{- end }}
   {{ $kubectl }} port-forward service/{{ $full }}-jaeger 16686:ui >/dev/null &

2. To try the accounts, read their generated passwords, and forward submission and IMAP. A mail client can use these ports:

   {{ $kubectl }} wait job -l app.kubernetes.io/instance={{ .Release.Name }},app.kubernetes.io/component=provision --for=condition=Complete --timeout=10m
{{- range $variable, $address := dict "FROM_PASSWORD" $from "TO_PASSWORD" $to }}
   {{ $variable }}=$({{ $kubectl }} get secret {{ include "postino.provision.secret" $ }} -o go-template='{{ printf "{{index .data %q | base64decode}}" (include "postino.provision.key" $address) }}')
{{- end }}
   {{ $kubectl }} port-forward service/{{ $full }}-submission 4650:submissions >/dev/null &
   {{ $kubectl }} port-forward service/{{ $full }}-imap 9930:imaps >/dev/null &

3. Send a message, read it, and print its delivery history with the URL of its trace:

   FROM={{ include "postino.shellWord" $from }} TO={{ include "postino.shellWord" $to }}
   printf 'From: %s\r\nTo: %s\r\nSubject: Hello\r\n\r\nIt works.\r\n' "$FROM" "$TO" | {{ $curl }} smtps://localhost:4650 --user "$FROM:$FROM_PASSWORD" --mail-from "$FROM" --mail-rcpt "$TO" -T -
   {{ $curl }} 'imaps://localhost:9930/INBOX;MAILINDEX=1' --user "$TO:$TO_PASSWORD"
   {{ $kubectl }} exec {{ $full }}-store-0 -- postino trace --to "$TO"

{{ if and .Values.console.enabled (include "postino.web.mail" .) -}}
{{- $scheme := ternary "https" "http" (empty (include "postino.web.proxied" .)) -}}
{{- /* Cookies ignore ports, so two host names keep the two logins apart. */ -}}
4. Open web mail and the admin console in a browser, and accept the self-signed certificate:

   {{ $kubectl }} port-forward service/{{ $full }}-web 8443:web >/dev/null &
   {{ $kubectl }} port-forward service/{{ $full }}-console 8444:console >/dev/null &
   echo "Web mail: {{ $scheme }}://localhost:8443/  $TO  $TO_PASSWORD"
   echo "Console:  {{ $scheme }}://127.0.0.1:8444/admin  $FROM  $FROM_PASSWORD"

{{ end -}}
To scale ingress, run this in the clone:

   helm -n {{ .Release.Namespace }} upgrade {{ .Release.Name }} charts/postino --reset-then-reuse-values --set ingress.replicas=3 --wait
{{- end -}}

{{/* Text as one word of a shell. */}}
{{- define "postino.shellWord" -}}
'{{ replace "'" "'\\''" . }}'
{{- end -}}
