{{- if include "postino.archive.verifies" . }}
{{- $verify := .Values.archive.verify -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "postino.metadata" (list . (printf "%s-verify" (include "postino.fullname" .)) "archive-verify") | nindent 2 }}
spec:
  schedule: {{ $verify.schedule | quote }}
  {{- with .Values.backup.timeZone }}
  timeZone: {{ . }}
  {{- end }}
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  jobTemplate:
    spec:
      # Another run would download everything again, and find the same damage.
      backoffLimit: 0
      podFailurePolicy:
        rules:
          - action: Ignore
            onPodConditions: [{type: DisruptionTarget, status: "True"}]
      activeDeadlineSeconds: {{ int $verify.deadlineSeconds }}
      template:
        metadata:
          {{- include "postino.jobMetadata" (list . "archive-verify") | nindent 10 }}
        spec:
          {{- include "postino.command" (dict
                "at" . "name" "archive-verify" "restart" "Never" "inline" true "archive" true "resources" .Values.backup.resources
                "env" (dict "STORES" (include "postino.storeEndpoints" . | fromJsonArray | join " "))) | nindent 10 }}
{{- end }}

{{- /* Non-empty if the release runs `postino archive verify`. A standby leaves that to its primary. */ -}}
{{- define "postino.archive.verifies" -}}
{{- if and .Values.archive.verify.enabled (not .Values.archive.standby) }}yes{{ end -}}
{{- end -}}
