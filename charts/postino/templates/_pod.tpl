{{/* A tier's values with the defaults of all pods under them: (list $ "ingress"), as JSON. */}}
{{- define "postino.tier" -}}
{{- $ := index . 0 -}}
{{- $tier := index $.Values (index . 1) -}}
{{- $out := deepCopy $tier -}}
{{- range $key, $default := $.Values.podDefaults -}}
{{- $own := index $tier $key -}}
{{- if kindIs "slice" $default -}}
{{- $out = set $out $key (include "postino.added" (list $default ($own | default list)) | fromJsonArray) -}}
{{- else if and (kindIs "map" $default) (ne $key "affinity") -}}
{{- $out = set $out $key (mergeOverwrite (deepCopy $default) (deepCopy ($own | default dict))) -}}
{{- else -}}
{{- $out = set $out $key ($own | default $default) -}}
{{- end -}}
{{- end -}}
{{- $out | toJson -}}
{{- end -}}

{{/* Two lists as one, in JSON. Kubernetes takes no two things of one name: the second list's counts. */}}
{{- define "postino.added" -}}
{{- $own := index . 1 -}}
{{- $by := include "postino.namedBy" $own -}}
{{- $names := list -}}
{{- range ternary $own list (ne $by "") }}{{- $names = append $names (get . $by) }}{{- end -}}
{{- $all := list -}}
{{- range index . 0 -}}
{{- if not (and $by (has (get . $by) $names)) }}{{- $all = append $all . }}{{- end -}}
{{- end -}}
{{- concat $all $own | toJson -}}
{{- end -}}

{{/* Labels and annotations of a pod that is no tier's: (list $ "jaeger" LABELS ANNOTATIONS). The chart's own win. */}}
{{- define "postino.podMetadata" -}}
labels:
  {{- merge (include "postino.podLabels" . | fromYaml) (index . 2 | default dict) | toYaml | nindent 2 }}
{{- with merge (dict) (index . 3) ((index . 0).Values.commonPodAnnotations | default dict) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "postino.podSecurity" -}}
runAsNonRoot: true
{{- /* OpenShift gives each namespace users and groups of its own, and refuses pods that want others. */}}
{{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
runAsUser: 10001
runAsGroup: 10001
fsGroup: 10001
{{- end }}
fsGroupChangePolicy: OnRootMismatch
seccompProfile:
  type: RuntimeDefault
{{- end -}}

{{/*
With Kubernetes' ndots of 5, a wildcard in the node's search domain would capture SERVICE.NAMESPACE.svc.cluster.local.
A final dot would change the endpoints that the cluster has stored. SERVICE.NAMESPACE.svc is still searched first.
*/}}
{{- define "postino.dnsConfig" -}}
dnsConfig:
  options:
    - {name: ndots, value: "3"}
{{- end -}}

{{- define "postino.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end -}}

{{/*
Where gRPC listens and is reached: (list $ "store"). The binary names itself to others by the address
that it is bound to, so that cannot be 0.0.0.0: it is the pod's. A store pod has a name that stays,
by which the others know it again when it comes back without its disk.
*/}}
{{- define "postino.env" -}}
{{- $ := index . 0 -}}
- name: POD_IP
  valueFrom:
    fieldRef:
      fieldPath: status.podIP
- name: POSTINO__LISTEN__ADMIN
  value: {{ ternary "[$(POD_IP)]:2090" "$(POD_IP):2090" (eq $.Values.network.ipFamily "IPv6") | quote }}
{{- if eq (index . 1) "store" }}
- name: POD_NAME
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
- name: POSTINO__GRPC__ADVERTISE
  value: {{ printf "$(POD_NAME).%s-store.%s:2090" (include "postino.fullname" $) (include "postino.domain" $) | quote }}
{{- if not (dig "store" "zone" "" $.Values.config) }}
# Its node's. Kubernetes gives pods that label from 1.35 on; before, this is empty, as by default.
- name: POSTINO__STORE__ZONE
  valueFrom:
    fieldRef:
      fieldPath: metadata.labels['topology.kubernetes.io/zone']
{{- end }}
{{- /* Not in the file, which a patch may replace: a level that has risen stays. */}}
{{- with $.Values.cluster.holdLevel }}
- name: POSTINO__UPGRADE__HOLD_LEVEL
  value: {{ int . | quote }}
{{- end }}
{{- with include "postino.adminEnv" $ }}
{{ . }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
A tier's extraEnv, and the resource attributes that name the pod in its spans. The operator's own attributes come last,
so they win. If extraEnvFrom has none, Kubernetes leaves the reference as it is, and Postino ignores it.
*/}}
{{- define "postino.tierEnv" -}}
{{- $own := ternary ",$(OTEL_RESOURCE_ATTRIBUTES)" "" (not (empty .extraEnvFrom)) -}}
{{- range .extraEnv -}}
{{- $variable := . -}}
{{- if eq .name "OTEL_RESOURCE_ATTRIBUTES" -}}
{{- $variable = set (deepCopy .) "name" "TRACE_OWN_ATTRIBUTES" -}}
{{- $own = ",$(TRACE_OWN_ATTRIBUTES)" -}}
{{- end -}}
{{ list $variable | toYaml }}
{{ end -}}
- {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
- {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
- name: OTEL_RESOURCE_ATTRIBUTES
  value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE){{ $own }}
{{- end -}}

{{/* The ports of a tier's pods that clients come to: (list $ "ingress"), name to number, as JSON. */}}
{{- define "postino.clientPorts" -}}
{{- $access := dict "imap" 2143 "imaps" 2993 "pop3" 2110 "pop3s" 2995 -}}
{{- if (index . 0).Values.services.managesieve.enabled }}{{- $access = set $access "managesieve" 2190 }}{{- end -}}
{{- if (index . 0).Values.services.account.enabled }}{{- $access = set $access "account" 2443 }}{{- end -}}
{{- if (index . 0).Values.services.web.enabled }}{{- $access = set $access "web" 2480 }}{{- end -}}
{{- get (dict
      "ingress" (dict "smtp" 2525 "submission" 2587 "submissions" 2465)
      "access" $access) (index . 1) | default dict | toJson -}}
{{- end -}}

{{/* Not empty if a patch changes or removes the `grpc` of the store's readiness probe. A probe has only one handler. */}}
{{- define "postino.patchesStoreProbe" -}}
{{- $name := print (include "postino.fullname" .) "-store" -}}
{{- range .Values.patches -}}
{{- if include "postino.patchMatches" (list . "StatefulSet" $name) -}}
{{- range (((.merge.spec).template).spec).containers -}}
{{- if and (eq (.name | default "") "postino") (hasKey (.readinessProbe | default dict) "grpc") }}yes{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The pod of a tier: (list $ "ingress"). */}}
{{- define "postino.pod" -}}
{{- $ := index . 0 -}}
{{- $name := index . 1 -}}
{{- $tier := include "postino.tier" . | fromJson -}}
{{- $full := include "postino.fullname" $ -}}
{{- $settings := get $.SettingsNames $name -}}
{{- $front := or (eq $name "ingress") (eq $name "access") -}}
{{- $grpc := or (not $front) (and (eq $name "ingress") $.Values.services.web.enabled) -}}
{{- $trains := and (eq $name "access") $.Values.rspamd.enabled $.Values.rspamd.training -}}
{{- $outboundCa := and (has $name (list "routing" "queue")) $.Values.outboundCa.existingConfigMap -}}
{{- $storage := ternary (include "postino.storage.volumes" . | fromJsonArray) list (eq $name "store") -}}
{{- $archive := ternary $.Values.archive.existingClaim "" (eq $name "store") -}}
{{- /* Balancers outside the cluster lead to these only; the others' clients know sooner. */ -}}
{{- $preStop := ternary (int $.Values.preStopSeconds) (min 5 (int $.Values.preStopSeconds) | int) $front -}}
{{- $grace := add $preStop (mul 2 (int $.Values.drainSeconds)) 15 -}}
{{- /* A single store has the hook too, so that it can get peers without a restart. */ -}}
{{- $quorumWait := ternary (int $.Values.store.quorumWaitSeconds) 0 (eq $name "store") -}}
{{- /* For commands such as `postino import`, unless the values mount their own. */ -}}
{{- $tmp := eq $name "store" -}}
{{- range $tier.extraVolumeMounts }}{{- if eq (clean .mountPath) "/tmp" }}{{- $tmp = false }}{{- end }}{{- end -}}
metadata:
  labels:
    {{- merge (include "postino.podLabels" . | fromYaml) $tier.podLabels | toYaml | nindent 4 }}
  annotations:
    checksum/config: {{ sha256sum $settings }}
    {{- if and $front $.Values.tls.certificate }}
    checksum/tls: {{ printf "%s%s" $.Values.tls.certificate $.Values.tls.key | sha256sum }}
    {{- end }}
    {{- /* Otherwise the Cluster Autoscaler would never remove the pod's node. */}}
    {{- $scratch := ternary (ternary "postino-tmp" "" $tmp) "data" (eq $name "store") }}
    {{- $evictable := ternary dict (dict "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" $scratch) (empty $scratch) }}
    {{- with mergeOverwrite $evictable ($.Values.commonPodAnnotations | default dict) ($tier.podAnnotations | default dict) }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  serviceAccountName: {{ include "postino.serviceAccountOf" . }}
  automountServiceAccountToken: false
  # Nothing is configured by the variables that Kubernetes would make of the services.
  enableServiceLinks: false
  {{- include "postino.dnsConfig" $ | nindent 2 }}
  {{- with $.Values.image.pullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $tier.priorityClassName }}
  priorityClassName: {{ . }}
  {{- end }}
  securityContext:
    {{- include "postino.podSecurity" $ | nindent 4 }}
  # What comes in is drained first, then gRPC and the rest; each may take the drain time.
  terminationGracePeriodSeconds: {{ add $grace $quorumWait }}
  {{- with $tier.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $tier.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  affinity:
    {{- with $tier.affinity }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- if hasKey ($tier.affinity | default dict) "podAntiAffinity" }}
    {{- /* The values say it. */}}
    {{- else if eq (default "" $tier.antiAffinity) "Required" }}
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              {{- include "postino.selector" $ | nindent 14 }}
              app.kubernetes.io/component: {{ $name }}
    {{- else }}
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                {{- include "postino.selector" $ | nindent 16 }}
                app.kubernetes.io/component: {{ $name }}
    {{- end }}
  topologySpreadConstraints:
    {{- if $tier.topologySpreadConstraints }}
    {{- toYaml $tier.topologySpreadConstraints | nindent 4 }}
    {{- else }}
    - maxSkew: 1
      topologyKey: topology.kubernetes.io/zone
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels:
          {{- include "postino.selector" $ | nindent 10 }}
          app.kubernetes.io/component: {{ $name }}
    {{- end }}
  containers:
    - name: postino
      image: {{ include "postino.image" $ | quote }}
      imagePullPolicy: {{ $.Values.image.pullPolicy }}
      args: [serve, --roles, {{ $name }}, --config, /etc/postino/settings/postino.toml]
      # So that `kubectl exec POD -- postino …` finds the data directory by itself.
      workingDir: /var/lib/postino
      securityContext:
        {{- include "postino.containerSecurity" $ | nindent 8 }}
      env:
        {{- if $grpc }}
        {{- include "postino.env" . | nindent 8 }}
        {{- end }}
        {{- include "postino.tierEnv" $tier | nindent 8 }}
      {{- with $tier.extraEnvFrom }}
      envFrom:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      ports:
        - {name: http, containerPort: 2080}
        {{- if $grpc }}
        - {name: grpc, containerPort: 2090}
        {{- end }}
        {{- range $port, $number := include "postino.clientPorts" . | fromJson }}
        - {name: {{ $port }}, containerPort: {{ $number }}}
        {{- end }}
        {{- range $port, $number := ternary (include "postino.privatePorts" $ | fromJson) dict (eq $name "ingress") }}
        - {name: {{ $port }}, containerPort: {{ $number }}}
        {{- end }}
        {{- if and (eq $name "access") $.Values.console.enabled }}
        - {name: console, containerPort: 2481}
        {{- end }}
      # The process listens at once and answers when all its roles have started. (These probes take no names
      # of ports.)
      startupProbe:
        grpc: {port: 2080, service: startup}
        periodSeconds: 5
        timeoutSeconds: 3
        failureThreshold: {{ div (add (int $tier.startupSeconds) 4) 5 }}
        {{- if $quorumWait }}
        terminationGracePeriodSeconds: {{ $grace }}
        {{- end }}
      # Alive is who answers, whether or not the store has a majority: a restart would not help.
      livenessProbe:
        grpc: {port: 2080, service: live}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
        {{- if $quorumWait }}
        terminationGracePeriodSeconds: {{ $grace }}
        {{- end }}
      # Ready is a store that knows leaders of all shards, and any other that has reached the store.
      readinessProbe:
        {{- if and (eq $name "store") (not (include "postino.patchesStoreProbe" $)) }}
        exec:
          command:
            - bash
            - -c
            - |
              {{- $.Files.Get "files/ready.sh" | trim | nindent 14 }}
            - ready.sh
            - "2080"
            - /etc/postino/rollback/{{ $settings }}
            - /var/lib/postino/postino-data/store/identity
            - {{ $full }}-store-ready.{{ include "postino.domain" $ }}.
        {{- else }}
        grpc: {port: 2080, service: ready}
        {{- end }}
        periodSeconds: 5
        timeoutSeconds: 3
        failureThreshold: 2
      {{- if $quorumWait }}
      lifecycle:
        preStop:
          exec:
            command:
              - bash
              - -c
              - |
                {{- $.Files.Get "files/quorum.sh" | trim | nindent 16 }}
              - quorum.sh
              - {{ $preStop | quote }}
              - {{ add $preStop $quorumWait | quote }}
              - {{ $full }}-store-ready.{{ include "postino.domain" $ }}.
              - /proc/1/fd/2
      {{- else if gt $preStop 0 }}
      lifecycle:
        preStop:
          sleep: {seconds: {{ $preStop }}}
      {{- end }}
      {{- with $tier.resources }}
      resources:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      volumeMounts:
        {{- /* The kubelet would not update a file that is mounted with subPath. */}}
        - name: config
          mountPath: /etc/postino/settings
          readOnly: true
        - name: data
          mountPath: /var/lib/postino/postino-data
        {{- if eq $name "store" }}
        - {name: postino-rollback, mountPath: /etc/postino/rollback, readOnly: true}
        {{- end }}
        {{- if $tmp }}
        - {name: postino-tmp, mountPath: /tmp}
        {{- end }}
        {{- with include "postino.certificateMounts" . | trim }}
        {{- . | nindent 8 }}
        {{- end }}
        {{- if and (eq $name "queue") $.Values.smartHost.existingSecret }}
        - {name: smart-host, mountPath: /etc/postino/smart-host, readOnly: true}
        {{- end }}
        {{- if and (eq $name "queue") ($.Values.socks).existingSecret }}
        - {name: socks, mountPath: /etc/postino/socks, readOnly: true}
        {{- end }}
        {{- if $outboundCa }}
        - {name: outbound-ca, mountPath: /etc/postino/outbound-ca, readOnly: true}
        {{- end }}
        {{- if $trains }}
        - {name: rspamd, mountPath: /etc/postino/rspamd, readOnly: true}
        {{- end }}
        {{- range $storage }}
        - {name: {{ .name }}, mountPath: /etc/postino/{{ .name }}, readOnly: true}
        {{- end }}
        {{- if $archive }}
        - {name: archive, mountPath: /archive}
        {{- end }}
        {{- with $tier.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - name: config
      configMap:
        name: {{ $settings }}
        items:
          - {key: {{ $name }}.toml, path: postino.toml}
    {{- if ne $name "store" }}
    # The addresses of the listeners, and the certificate if the pod makes its own: no state.
    - name: data
      emptyDir:
        sizeLimit: 16Mi
    {{- else }}
    - {name: postino-rollback, configMap: {name: {{ $full }}-rollback, optional: true}}
    {{- end }}
    {{- if $tmp }}
    # No sizeLimit: exceeding it would evict the store.
    - {name: postino-tmp, emptyDir: {}}
    {{- end }}
    {{- with include "postino.certificateVolumes" . | trim }}
    {{- . | nindent 4 }}
    {{- end }}
    {{- if and (eq $name "queue") $.Values.smartHost.existingSecret }}
    - name: smart-host
      secret:
        secretName: {{ $.Values.smartHost.existingSecret | quote }}
    {{- end }}
    {{- if and (eq $name "queue") ($.Values.socks).existingSecret }}
    - name: socks
      secret:
        secretName: {{ $.Values.socks.existingSecret | quote }}
    {{- end }}
    {{- with $outboundCa }}
    - name: outbound-ca
      configMap:
        name: {{ . | quote }}
    {{- end }}
    {{- if $trains }}
    {{- include "postino.rspamd.secretVolume" $ | nindent 4 }}
    {{- end }}
    {{- with $storage }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- with $archive }}
    - {name: archive, persistentVolumeClaim: {claimName: {{ quote . }}}}
    {{- end }}
    {{- with $tier.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}
