{{- /*
The hooks that _replicas.tpl describes. They are the only pods that use the API server, and their account exists only
while they run. Helm sorts hooks of one weight by name, so they follow the guard. An upgrade has one only if it needs it.
*/ -}}
{{- if .Values.replicasHook }}
{{- $full := include "postino.fullname" . -}}
{{- $name := print $full "-replicas" -}}
{{- $applies := include "postino.replicas.canApply" . -}}
{{- $workloads := dict "pre-rollback" list "post-rollback" list "pre-upgrade" list -}}
{{- $names := dict "deployments" list "statefulsets" list -}}
{{- range $role := list "store" "routing" "queue" "ingress" "access" -}}
{{- $kind := ternary "StatefulSet" "Deployment" (eq $role "store") -}}
{{- $resource := print (lower $kind) "s" -}}
{{- $workload := printf "%s-%s" $full $role -}}
{{- $_ := set $names $resource (append (get $names $resource) $workload) -}}
{{- $spec := (get $.Rendered (printf "%s/%s" $kind $workload)).spec -}}
{{- $states := hasKey $spec "replicas" -}}
{{- $entry := printf "%s/%s" $resource $workload -}}
{{- $events := list "pre-rollback" -}}
{{- if and (ne $role "store") (or (not $states) (index $.Values $role).autoscaling.enabled) -}}
{{- $entry = printf "%s=%d" $entry (int ($spec.replicas | default 1)) -}}
{{- $events = append $events "post-rollback" -}}
{{- end -}}
{{- $owners := lookup "apps/v1" $kind $.Release.Namespace $workload | default dict | include "postino.replicas.owners" | fromJson -}}
{{- if and $applies $owners.applied (or $owners.theirs (and $owners.ours (not $states))) }}{{- $events = append $events "pre-upgrade" }}{{- end -}}
{{- range $events }}{{- $_ := set $workloads . (append (get $workloads .) $entry) }}{{- end -}}
{{- end -}}
{{- $events := list -}}
{{- range $event, $entries := $workloads }}{{- if $entries }}{{- $events = append $events $event }}{{- end }}{{- end -}}
{{- $metadata := include "postino.metadata" (list . $name "replicas") | fromYaml -}}
{{- $_ := set $metadata "annotations" (dict "helm.sh/hook" (join "," $events) "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed") -}}
{{- $remedies := dict "pre-upgrade" "Nothing has changed. If pods cannot use the API server here, repeat the upgrade with --set replicasHook=false --force-conflicts" -}}
{{- if $applies -}}
{{- $_ := set $remedies "pre-rollback" (printf "%s\nThe other checks have passed. To roll back without this hook, then run:\n  helm -n %s rollback %s %d --no-hooks --force-conflicts"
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
      app.kubernetes.io/component: replicas
  policyTypes: [Egress]
  egress: [{}]
{{- end }}
{{- range $event := $events }}
---
apiVersion: v1
kind: Pod
metadata:
  {{- include "postino.hookMetadata" (list $ (printf "%s-%s" $name $event) "replicas" (dict
        "helm.sh/hook" $event "helm.sh/hook-output-log-policy" "hook-failed,hook-succeeded")) | nindent 2 }}
spec:
  {{- include "postino.hookPodLimits" $ | nindent 2 }}
  restartPolicy: Never
  serviceAccountName: {{ $name }}
  {{- include "postino.commandPod" $ | nindent 2 }}
  containers:
    - name: replicas
      image: {{ include "postino.image" $ | quote }}
      imagePullPolicy: {{ $.Values.image.pullPolicy }}
      command:
        - bash
        - -c
        - |
          {{- include "postino.script" (list $ "replicas.sh") | trim | nindent 10 }}
      securityContext:
        {{- include "postino.containerSecurity" $ | nindent 8 }}
      env:
        - {name: EVENT, value: {{ $event }}}
        - {name: WORKLOADS, value: {{ get $workloads $event | join " " | quote }}}
        - {name: REMEDY, value: {{ get $remedies $event | quote }}}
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
