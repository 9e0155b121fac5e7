{{- /*
Guards what nothing is rendered for, and what Kubernetes does not know: rollbacks, and the state of the cluster.
Helm keeps these pods with the revision, and runs one before it goes there. An upgrade goes without where there
is no cluster yet, where nothing runs, and where it is the repair. Argo CD takes every sync for an
installation, and knows no rollbacks: it never runs them.
*/ -}}
{{- $full := include "postino.fullname" . -}}
{{- $events := list "rollback" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-store" $full) | default dict -}}
{{- $runs := gt (dig "spec" "replicas" 0 $set | int) 0 -}}
{{- $repairs := eq (int .Values.store.repairRevision) (int .Release.Revision) -}}
{{- if and .Release.IsUpgrade $runs (not $repairs) (not (include "postino.founding" . | fromJson).new) -}}
{{- $events = append $events "upgrade" -}}
{{- end -}}
{{- range $event := $events }}
---
apiVersion: v1
kind: Pod
metadata:
  {{- /* The network policies that are there before the upgrade let the component "check" through. */}}
  {{- include "postino.hookMetadata" (list $ (printf "%s-guard-%s" $full $event) "check" (dict
        "helm.sh/hook" (print "pre-" $event)
        "helm.sh/hook-output-log-policy" (ternary "hook-failed,hook-succeeded" "hook-failed" (eq $event "rollback")))) | nindent 2 }}
spec:
  {{- include "postino.hookPodLimits" $ | nindent 2 }}
  {{- include "postino.command" (dict "at" $ "name" "guard" "restart" "Never" "inline" true "env" (dict
        "STORES" (include "postino.storeEndpoints" $ | fromJsonArray | join " ")
        "REPAIR" (add1 $.Release.Revision)
        "REFUSED_ROLLBACK" (include "postino.refusedRollback" $)
        "WHEN_SCALED" $.Values.store.persistence.whenScaled
        "BACK" (ternary "yes" "no" (eq $event "rollback")))) | nindent 2 }}
{{- end }}
{{- /* The name of the settings outlasts a change of store.replicas, so the number under it must follow. */}}
{{- $counted := lookup "v1" "ConfigMap" .Release.Namespace (print $full "-rollback") | default dict | dig "data" (get .SettingsNames "store") "" }}
{{- $recounts := and (not (empty $counted)) (ne (int $counted) (int .Values.store.replicas)) }}
---
# Tells the readiness probe of the store pods with these settings that they are a repair. It outlives the command.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "postino.metadata" (list . (printf "%s-rollback" $full) "rollback") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ ternary "pre-rollback,pre-upgrade" "pre-rollback" (or $repairs $recounts) }}
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  {{ get .SettingsNames "store" }}: {{ int .Values.store.replicas | quote }}
