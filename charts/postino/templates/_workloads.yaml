{{- /*
The hooks that use the API server. They share replica counts, as _replicas.tpl describes, and make the kubelets update
the settings that a process takes while it runs. Their account exists only while they run. Helm sorts hooks of one
weight by name, so they follow the guard. An upgrade has one only if it needs it.
*/ -}}
{{- if .Values.workloadsHook }}
{{- $full := include "postino.fullname" . -}}
{{- $name := print $full "-workloads" -}}
{{- $applies := include "postino.replicas.canApply" . -}}
{{- $roles := list "store" "routing" "queue" "ingress" "access" -}}
{{- $selector := list (printf "app.kubernetes.io/component in (%s)" (join "," $roles)) -}}
{{- range $label, $value := include "postino.selector" . | fromYaml }}{{- $selector = append $selector (print $label "=" $value) }}{{- end -}}
{{- $refresh := print "--refresh=" (join "," $selector) -}}
{{- /* The options of `postino workloads-hook`, by event. */ -}}
{{- $options := dict "pre-rollback" list "post-rollback" (list $refresh) -}}
{{- $names := dict "deployments" list "statefulsets" list -}}
{{- range $role := $roles -}}
{{- $kind := ternary "StatefulSet" "Deployment" (eq $role "store") -}}
{{- $resource := print (lower $kind) "s" -}}
{{- $workload := printf "%s-%s" $full $role -}}
{{- $_ := set $names $resource (append (get $names $resource) $workload) -}}
{{- $spec := (get $.Rendered (printf "%s/%s" $kind $workload)).spec -}}
{{- $states := hasKey $spec "replicas" -}}
{{- $path := printf "%s/%s" $resource $workload -}}
{{- $added := list (list "pre-rollback" (print "--disown=" $path)) -}}
{{- if and (ne $role "store") (or (not $states) (index $.Values $role).autoscaling.enabled) -}}
{{- $added = append $added (list "pre-rollback" (print "--record=" $path)) -}}
{{- $added = append $added (list "post-rollback" (printf "--restore=%s=%d" $path (int ($spec.replicas | default 1)))) -}}
{{- end -}}
{{- $running := lookup "apps/v1" $kind $.Release.Namespace $workload | default dict -}}
{{- $owners := include "postino.replicas.owners" $running | fromJson -}}
{{- if and $applies $owners.applied (or $owners.theirs (and $owners.ours (not $states))) -}}
{{- $added = append $added (list "pre-upgrade" (print "--disown=" $path)) -}}
{{- end -}}
{{- /* A rollback to the chart of 0.6 has no hook, so it must find a count without an owner. */ -}}
{{- if and $applies $owners.applied (dig "metadata" "labels" "helm.sh/chart" "" $running | hasPrefix (print $.Chart.Name "-0.6.")) -}}
{{- $added = append $added (list "post-upgrade" (print "--disown=" $path)) -}}
{{- end -}}
{{- if include "postino.settings.changesLive" (list $ $role) }}{{- $added = append $added (list "post-upgrade" $refresh) }}{{- end -}}
{{- range $added }}{{- $_ := set $options (first .) (append (get $options (first .) | default list) (last .) | uniq) }}{{- end -}}
{{- end -}}
{{- $metadata := include "postino.metadata" (list . $name "workloads") | fromYaml -}}
{{- $_ := set $metadata "annotations" (dict "helm.sh/hook" (keys $options | sortAlpha | join ",") "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed") -}}
{{- /* What a hook prints if it cannot use the API server. A refusal fails it. */ -}}
{{- $counts := "an autoscaled tier may have another number of pods until its autoscaler acts" -}}
{{- $filter := "a new log filter or sampling rate may take 90 seconds" -}}
{{- $warnings := dict "pre-rollback" $counts "post-upgrade" (print $filter ", and a rollback to 0.6 may need --force-conflicts") "post-rollback" (print $counts ", and " $filter) -}}
{{- $refusals := dict "pre-upgrade" "Nothing has changed. If the image is older than 0.7.0, or pods cannot use the API server here, repeat the upgrade with --set workloadsHook=false --force-conflicts" -}}
{{- if $applies -}}
{{- $_ := set $refusals "pre-rollback" (printf "%s\nThe other checks have passed. To roll back without this hook, then run:\n  helm -n %s rollback %s %d --no-hooks --force-conflicts"
      (include "postino.refusedRollback" .) .Release.Namespace .Release.Name (int .Release.Revision)) -}}
{{- end -}}
{{- /* The other pods may get theirs from their ServiceAccount. */ -}}
{{- $account := include "postino.serviceAccount" . -}}
{{- $pullSecrets := (get .Rendered (printf "StatefulSet/%s-store" $full)).spec.template.spec.imagePullSecrets
      | default (dig (print "ServiceAccount/" $account) "imagePullSecrets" list .Rendered)
      | default (lookup "v1" "ServiceAccount" .Release.Namespace $account | default dict).imagePullSecrets }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- toYaml $metadata | nindent 2 }}
automountServiceAccountToken: false
{{- with $pullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- toYaml $metadata | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [deployments, deployments/scale]
    resourceNames: {{ toJson $names.deployments }}
    verbs: [get, patch]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: {{ toJson $names.statefulsets }}
    verbs: [get, patch]
  # The names of a Deployment's pods are not known in advance.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- toYaml $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
{{- if .Values.networkPolicy.enabled }}
---
# The API server's address and port differ between clusters, and some network plugins match it by no ipBlock.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- toYaml $metadata | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "postino.selector" . | nindent 6 }}
      app.kubernetes.io/component: workloads
  policyTypes: [Egress]
  egress: [{}]
{{- end }}
{{- range $event, $arguments := $options }}
---
apiVersion: v1
kind: Pod
metadata:
  {{- include "postino.hookMetadata" (list $ (printf "%s-%s" $name $event) "workloads" (dict
        "helm.sh/hook" $event "helm.sh/hook-output-log-policy" "hook-failed,hook-succeeded")) | nindent 2 }}
spec:
  {{- include "postino.hookPodLimits" $ | nindent 2 }}
  restartPolicy: Never
  serviceAccountName: {{ $name }}
  {{- include "postino.commandPod" $ | nindent 2 }}
  containers:
    - name: workloads
      image: {{ include "postino.image" $ | quote }}
      imagePullPolicy: {{ $.Values.image.pullPolicy }}
      command:
        - bash
        - -c
        {{- if hasKey $refusals $event }}
        - postino workloads-hook "$@" || { echo "REFUSED. $ADVICE"; exit 1; }
        {{- else }}
        - 'postino workloads-hook "$@" || echo "warning: $ADVICE"'
        {{- end }}
        - workloads-hook
      args:
        {{- toYaml $arguments | nindent 8 }}
      securityContext:
        {{- include "postino.containerSecurity" $ | nindent 8 }}
      env:
        - {name: ADVICE, value: {{ get $refusals $event | default (get $warnings $event) | quote }}}
        - {name: ACCOUNT, value: /account}
      resources: {{ include "postino.jobResources" $ }}
      volumeMounts:
        - {name: account, mountPath: /account, readOnly: true}
        - {name: tmp, mountPath: /tmp}
  volumes:
    - name: account
      projected:
        sources:
          - serviceAccountToken: {path: token, expirationSeconds: 600}
          - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
          - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
    - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
{{- end }}
{{- end }}
