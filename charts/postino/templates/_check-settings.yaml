{{- /*
Checks the new settings with the new image before anything changes. Argo CD runs it as a PreSync hook. Each role has a
container with the variables of its pods, taken from .Rendered: the objects so far, with their patches. A refused
revision stays in Helm's history, so a rollback is checked too.
*/ -}}
{{- $full := include "postino.fullname" . -}}
{{- $name := printf "%s-check-settings" $full -}}
{{- /* The image may need the Secrets or the ServiceAccount of the values, which this release may be about to create. */ -}}
{{- $needs := list -}}
{{- $account := include "postino.serviceAccount" . -}}
{{- $pullSecrets := (get .Rendered (printf "StatefulSet/%s-store" $full)).spec.template.spec.imagePullSecrets
      | default (dig (print "ServiceAccount/" $account) "imagePullSecrets" list .Rendered) -}}
{{- range $pullSecrets }}{{- $needs = append $needs (list "Secret" .name) }}{{- end -}}
{{- if not .Values.serviceAccount.create -}}
{{- if ne $account "default" }}{{- $needs = append $needs (list "ServiceAccount" $account) }}{{- end -}}
{{- else if not (lookup "v1" "ServiceAccount" .Release.Namespace $account) -}}
{{- $account = "default" -}}
{{- end -}}
{{- $events := "pre-install,pre-upgrade,pre-rollback" -}}
{{- $runs := .Values.checkSettings -}}
{{- range $need := $needs -}}
{{- if not (lookup "v1" (first $need) $.Release.Namespace (last $need)) -}}
{{- $events = "pre-upgrade,pre-rollback" -}}
{{- if contains (last $need) (include (print $.Template.BasePath "/_extra.yaml") $) }}{{- $runs = false }}{{- end -}}
{{- end -}}
{{- end -}}
{{- if $runs }}
{{- $files := dict "refused-rollback.txt" (print (include "postino.refusedRollback" .) "\n") }}
apiVersion: v1
kind: Pod
metadata:
  {{- include "postino.hookMetadata" (list . $name "check-settings" (dict
        "helm.sh/hook" $events "helm.sh/hook-weight" "-1" "helm.sh/hook-output-log-policy" "hook-succeeded,hook-failed")) | nindent 2 }}
spec:
  {{- include "postino.hookPodLimits" $ | nindent 2 }}
  restartPolicy: Never
  serviceAccountName: {{ $account }}
  {{- $pod := include "postino.commandPod" . | fromYaml }}
  {{- with $pullSecrets }}{{- $pod = set $pod "imagePullSecrets" . }}{{- end }}
  {{- toYaml $pod | nindent 2 }}
  containers:
    {{- range $role := list "store" "routing" "queue" "ingress" "access" }}
    {{- $workload := get $.Rendered (printf "%s/%s-%s" (ternary "StatefulSet" "Deployment" (eq $role "store")) $full $role) }}
    {{- $container := first $workload.spec.template.spec.containers | deepCopy }}
    {{- $settings := get $.Rendered (print "ConfigMap/" (get $.SettingsNames $role)) }}
    {{- $files = merge $files $settings.data }}
    {{- /* Secrets and ConfigMaps may come with this revision. The script learns from these names which are missing. */}}
    {{- $expected := list }}
    {{- $env := $container.env | default list }}
    {{- range $variable := $env }}
    {{- with .valueFrom }}
    {{- with .secretKeyRef | default .configMapKeyRef }}
    {{- if not .optional }}{{- $expected = append $expected $variable.name }}{{- end }}
    {{- $_ := set . "optional" true }}
    {{- end }}
    {{- with .resourceFieldRef }}{{- $_ := unset . "containerName" }}{{- end }}
    {{- end }}
    {{- end }}
    {{- $envFrom := list }}
    {{- range $index, $source := $container.envFrom }}
    {{- $reference := .secretRef | default .configMapRef }}
    {{- $prefix := printf "SOURCE_%d_" $index }}
    {{- if not $reference.optional }}{{- $expected = append $expected $prefix }}{{- end }}
    {{- $_ := set $reference "optional" true }}
    {{- $envFrom = concat $envFrom (list . (set (deepCopy .) "prefix" $prefix)) }}
    {{- end }}
    - name: {{ $role }}
      image: {{ $container.image | quote }}
      imagePullPolicy: {{ $.Values.image.pullPolicy }}
      command: {{ concat (list "bash" "/settings/check-settings.sh" $role) $expected | toJson }}
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        {{- include "postino.containerSecurity" $ | nindent 8 }}
      {{- with $env }}
      env:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $envFrom }}
      envFrom:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      resources: {{ include "postino.jobResources" $ }}
      volumeMounts:
        - {name: settings, mountPath: /settings, readOnly: true}
    {{- end }}
  volumes:
    - {name: settings, configMap: {name: {{ $name }}}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "postino.metadata" (list . $name "check-settings") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  {{- set $files "check-settings.sh" (.Files.Get "files/check-settings.sh") | toYaml | nindent 2 }}
{{- end }}
