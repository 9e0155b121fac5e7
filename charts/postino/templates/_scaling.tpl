{{/* The gauges that tell how much a pod of this tier has to do, as a pattern: a|b. */}}
{{- define "postino.gauges" -}}
{{- get (dict
      "routing" "postino_grpc_requests_in_flight"
      "queue" "postino_queue_waiting_letters"
      "ingress" "postino_ingress_sessions"
      "access" "postino_access_imap_sessions|postino_access_pop3_sessions") . -}}
{{- end -}}

{{/* Scales a tier by its CPU, by what its pods do, and by autoscaling.metrics: (list $ "ingress"). */}}
{{- define "postino.horizontalPodAutoscaler" -}}
{{- $ := index . 0 -}}
{{- $scaling := (index $.Values (index . 1)).autoscaling -}}
{{- $name := printf "%s-%s" (include "postino.fullname" $) (index . 1) -}}
{{- /* Of several, the one that wants most pods counts. */ -}}
{{- $gauges := include "postino.gauges" (index . 1) | splitList "|" }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- include "postino.metadata" (list $ $name (index . 1)) | nindent 2 }}
  annotations:
    # So that KEDA takes a ScaledObject in its place: Helm makes that one before it removes this one.
    validations.keda.sh/hpa-ownership: "false"
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: {{ $name }}
  minReplicas: {{ int $scaling.minReplicas }}
  maxReplicas: {{ int $scaling.maxReplicas }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target:
          type: Utilization
          averageUtilization: {{ int $scaling.targetCPUUtilizationPercentage }}
    {{- range ternary $gauges list $.Values.customMetrics.enabled }}
    - type: Pods
      pods:
        metric:
          name: {{ . }}
        target:
          type: AverageValue
          averageValue: {{ $scaling.perPod | int | quote }}
    {{- end }}
    {{- with $scaling.metrics }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  behavior:
    {{- include "postino.scalingBehavior" $scaling | nindent 4 }}
{{- end -}}

{{/* Has KEDA scale a tier by its CPU, by what it does, and by autoscaling.triggers: (list $ "ingress"). */}}
{{- define "postino.scaledObject" -}}
{{- $ := index . 0 -}}
{{- $scaling := (index $.Values (index . 1)).autoscaling -}}
{{- $name := printf "%s-%s" (include "postino.fullname" $) (index . 1) }}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  {{- include "postino.metadata" (list $ $name (index . 1)) | nindent 2 }}
spec:
  scaleTargetRef:
    name: {{ $name }}
  pollingInterval: {{ int $.Values.keda.pollingInterval }}
  minReplicaCount: {{ int $scaling.minReplicas }}
  maxReplicaCount: {{ int $scaling.maxReplicas }}
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        {{- include "postino.scalingBehavior" $scaling | nindent 8 }}
  triggers:
    - type: cpu
      metricType: Utilization
      metadata:
        value: {{ $scaling.targetCPUUtilizationPercentage | int | quote }}
    {{- if $.Values.keda.prometheus }}
    - type: prometheus
      metadata:
        serverAddress: {{ $.Values.keda.prometheus }}
        query: sum({__name__=~{{ include "postino.gauges" (index . 1) | quote }}, namespace={{ $.Release.Namespace | quote }}, pod=~{{ printf "%s-.+" $name | quote }}})
        threshold: {{ $scaling.perPod | int | quote }}
    {{- end }}
    {{- with $scaling.triggers }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}

{{- define "postino.scalingBehavior" -}}
scaleDown:
  # A pod that goes ends its sessions: not for every dip.
  stabilizationWindowSeconds: {{ int .scaleDownStabilizationSeconds }}
  policies:
    - {type: Pods, value: 1, periodSeconds: 60}
{{- end -}}
