{{/* What is refused before anything is rendered. */}}
{{- define "postino.guards" -}}
{{- $full := include "postino.fullname" . -}}
{{- if not .Values.hostname -}}
{{- fail "\n\nhostname is not set: it is the name that your MX records point to.\n  helm … --set hostname=mail.example.org\nFor a trial:\n  helm … -f charts/postino/values-trial.yaml" -}}
{{- end -}}
{{- include "postino.guards.grpc" . -}}
{{- $tls := list -}}
{{- with .Values.tls -}}
{{- if .existingSecret }}{{- $tls = append $tls "existingSecret" }}{{- end -}}
{{- if .certManager.enabled }}{{- $tls = append $tls "certManager" }}{{- end -}}
{{- if or .certificate .key }}{{- $tls = append $tls "certificate and key" }}{{- end -}}
{{- if .acme }}{{- $tls = append $tls "acme" }}{{- end -}}
{{- if .selfSigned }}{{- $tls = append $tls "selfSigned" }}{{- end -}}
{{- end -}}
{{- if ne (len $tls) 1 -}}
{{- fail (printf "\n\ntls: exactly one of existingSecret, certManager.enabled, certificate and key, acme, selfSigned must be set; set now: %s" (join ", " $tls | default "none")) -}}
{{- end -}}
{{- if and (or .Values.tls.certificate .Values.tls.key) (not (and .Values.tls.certificate .Values.tls.key)) -}}
{{- fail "\n\ntls.certificate and tls.key must be set together" -}}
{{- end -}}
{{- if and .Values.tls.certManager.enabled (not .Values.tls.certManager.issuerRef.name) -}}
{{- fail "\n\ntls.certManager.issuerRef.name is not set" -}}
{{- end -}}
{{- range $tier := list "routing" "queue" "ingress" "access" -}}
{{- with index $.Values $tier "autoscaling" -}}
{{- if and .enabled (gt (int .minReplicas) (int .maxReplicas)) -}}
{{- fail (printf "\n\n%s.autoscaling: minReplicas is greater than maxReplicas" $tier) -}}
{{- end -}}
{{- if and $.Values.keda.enabled .metrics -}}
{{- fail (printf "\n\n%s.autoscaling.metrics cannot be used with keda.enabled. Write them as KEDA triggers in\n  %s.autoscaling.triggers" $tier $tier) -}}
{{- end -}}
{{- if and .triggers (not (and .enabled $.Values.keda.enabled)) -}}
{{- fail (printf "\n\n%s.autoscaling.triggers need KEDA and autoscaling:\n  helm … --set keda.enabled=true --set %s.autoscaling.enabled=true" $tier $tier) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if and .Values.gateway.enabled (not .Values.gateway.name) -}}
{{- fail "\n\ngateway.name is not set: the Gateway whose listeners the TCPRoutes attach to" -}}
{{- end -}}
{{- if and .Values.cluster.restore (not (or .Values.backup.enabled .Values.backup.persistence.existingClaim (include "postino.bucket" (list . "backup.bucket") | fromJson))) -}}
{{- fail (printf "\n\ncluster.restore needs the volume or the bucket that holds the backup %s:\n  helm … --set backup.persistence.existingClaim=NAME\n  helm … --set backup.bucket.url=s3://BUCKET/PREFIX" .Values.cluster.restore) -}}
{{- end -}}
{{- if include "postino.isTooOld" .Values.image.tag -}}
{{- fail (printf "\n\nimage.tag is %s, but this chart needs Postino 0.6.0 or later. Use the chart of that release, or the image of this one:\n  --set image.tag=%s\nIf the tag is a number of your own, give the image another tag" .Values.image.tag .Chart.AppVersion) -}}
{{- end -}}
{{- range .Values.patches -}}
{{- if and (include "postino.patchMatches" (list . "ConfigMap" (print $full "-config")))
      (pick (.merge.data | default dict) "store.toml" "routing.toml" "queue.toml" "ingress.toml" "access.toml") -}}
{{- fail (printf "\n\npatches: no pod reads its settings from the ConfigMap %s-config. Move them to config, or to a tier's extraEnv" $full) -}}
{{- end -}}
{{- end -}}
{{- include "postino.guards.archive" . -}}
{{- include "postino.guards.buckets" . -}}
{{- include "postino.guards.web" . -}}
{{- include "postino.guards.private" . -}}
{{- include "postino.guards.provision" . -}}
{{- include "postino.guards.kinds" . -}}
{{- include "postino.guards.names" . -}}
{{- include "postino.guards.storage" . -}}
{{- include "postino.guards.apart" . -}}
{{- /* Before the next guard, whose remedies delete the StatefulSet. */ -}}
{{- $_ := include "postino.claimClasses" . -}}
{{- include "postino.guards.upgrade" (dict
      "values" .Values "name" (printf "%s-store" $full) "namespace" .Release.Namespace "release" .Release.Name
      "revision" .Release.Revision "founding" (include "postino.founding" . | fromJson) "replaces" (include "postino.founding.replaces" .)
      "discard" (include "postino.founding.discard" .) "reinstall" (include "postino.founding.reinstall" .)
      "set" (lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-store" $full))
      "config" (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-config" $full))) -}}
{{- end -}}

{{/* Not empty if a version or an image's tag names a release that this one cannot configure or run beside. */}}
{{- define "postino.isTooOld" -}}
{{- regexFind "^v?0[.][1-5][.][0-9]+" (toString .) -}}
{{- end -}}

{{/*
A rolling upgrade from such a release. Its pods, and the workloads that would start more, are known by the version of
their chart or by the tag of their image. Scaling to zero is no remedy: whenScaled may delete the volumes.
A pod that has ended, such as an evicted one, stays listed but never runs again.
*/}}
{{- define "postino.guards.rolling" -}}
{{- $selector := include "postino.selector" . | fromYaml -}}
{{- $roles := list "store" "routing" "queue" "ingress" "access" -}}
{{- range $kind := list "StatefulSet" "Deployment" "Pod" -}}
{{- range $object := (lookup (ternary "v1" "apps/v1" (eq $kind "Pod")) $kind $.Release.Namespace "" | default dict).items -}}
{{- $pod := .spec.template | default . -}}
{{- $labels := $pod.metadata.labels | default dict -}}
{{- if and (deepEqual $selector (pick $labels "app.kubernetes.io/name" "app.kubernetes.io/instance"))
      (has (get $labels "app.kubernetes.io/component") $roles)
      (not (has (dig "status" "phase" "" $object) (list "Failed" "Succeeded"))) -}}
{{- $version := include "postino.isTooOld" (get $labels "app.kubernetes.io/version") -}}
{{- range $pod.spec.containers -}}
{{- if eq .name "postino" -}}
{{- $version = $version | default (include "postino.isTooOld" (regexFind ":[^/]*$" .image | trimPrefix ":")) -}}
{{- end -}}
{{- end -}}
{{- with $version -}}
{{- fail (printf "\n\nA rolling upgrade needs 0.6.0 or later, but the %s %s is of %s. Take a backup, and stop all pods. The volumes stay, and other servers retry their mail:\n  kubectl -n %s delete statefulset %s-store --cascade=orphan --ignore-not-found\n  kubectl -n %s delete deployment,pod -l 'app.kubernetes.io/instance=%s,app.kubernetes.io/name=%s,app.kubernetes.io/component in (%s)'\nThen repeat this upgrade" $kind $object.metadata.name . $.Release.Namespace (include "postino.fullname" $) $.Release.Namespace $.Release.Name (get $selector "app.kubernetes.io/name") (join "," $roles)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* A new required anti-affinity while store pods share a node: the rollout would leave one of them Pending. */}}
{{- define "postino.guards.apart" -}}
{{- $name := print (include "postino.fullname" .) "-store" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | default dict -}}
{{- $store := include "postino.tier" (list . "store") | fromJson -}}
{{- if and (eq $store.antiAffinity "Required") (not (hasKey ($store.affinity | default dict) "podAntiAffinity"))
      (not (dig "spec" "template" "spec" "affinity" "podAntiAffinity" "requiredDuringSchedulingIgnoredDuringExecution" list $set)) -}}
{{- $taken := dict -}}
{{- range $number := until (dig "spec" "replicas" 0 $set | int) -}}
{{- $pod := printf "%s-%d" $name $number -}}
{{- with lookup "v1" "Pod" $.Release.Namespace $pod | default dict | dig "spec" "nodeName" "" -}}
{{- if hasKey $taken . -}}
{{- fail (printf "\n\nstore.antiAffinity is Required, but %s and %s share the node %s, whose loss would stop the mail. Add a node if none is free, and delete one of these pods so that it moves there. Then repeat this upgrade. Or accept the risk:\n  --set store.antiAffinity=Preferred" (get $taken .) $pod .) -}}
{{- end -}}
{{- $_ := set $taken . $pod -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* How the pods know each other: one way, and no doubt which. */}}
{{- define "postino.guards.grpc" -}}
{{- $ways := list -}}
{{- if .Values.grpc.insecure }}{{- $ways = append $ways "grpc.insecure" }}{{- end -}}
{{- if .Values.grpc.tls.existingSecrets }}{{- $ways = append $ways "grpc.tls.existingSecrets" }}{{- end -}}
{{- if .Values.grpc.tls.certManager.issuerRef.name }}{{- $ways = append $ways "grpc.tls.certManager.issuerRef.name" }}{{- end -}}
{{- if gt (len $ways) 1 -}}
{{- fail (printf "\n\n%s: set only one of them" (join " and " $ways)) -}}
{{- end -}}
{{- end -}}

{{/*
Kinds of objects that the cluster does not know. A cluster always serves apiregistration.k8s.io; where
that is missing, Helm renders without one, and knows the built-in kinds only.
*/}}
{{- define "postino.guards.kinds" -}}
{{- $served := .Capabilities.APIVersions -}}
{{- $manager := "cert-manager (https://cert-manager.io/docs/installation/)" -}}
{{- $needs := list
      (list "cert-manager.io/v1" (not (or .Values.grpc.insecure .Values.grpc.tls.existingSecrets))
        (printf "the gRPC certificates. Install %s, or create them as README.md describes under \"Certificates between the pods\" and name their Secrets:\n  helm … --set grpc.tls.existingSecrets=mail-grpc" $manager))
      (list "cert-manager.io/v1" .Values.tls.certManager.enabled (printf "tls.certManager. Install %s, or use tls.existingSecret" $manager))
      (list "keda.sh/v1alpha1" .Values.keda.enabled "keda.enabled. Install KEDA (https://keda.sh/docs/latest/deploy/), or use HorizontalPodAutoscalers:\n  helm … --set keda.enabled=false")
      (list "monitoring.coreos.com/v1" (or .Values.podMonitor.enabled .Values.prometheusRule.enabled) "podMonitor and prometheusRule. Install the Prometheus operator (https://prometheus-operator.dev), or disable them")
      (list (include "postino.tcpRouteVersion" .) .Values.gateway.enabled "gateway.enabled. Install the Gateway API (https://gateway-api.sigs.k8s.io) with TCPRoutes: 1.6 or later, or the experimental channel") -}}
{{- range $need := ternary $needs list ($served.Has "apiregistration.k8s.io/v1") -}}
{{- if and (index $need 1) (not ($served.Has (index $need 0))) -}}
{{- fail (printf "\n\nThis cluster does not serve %s, which is needed for %s" (index $need 0) (index $need 2)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* How the pods know each other, for the next upgrade: by a trust domain, or not at all. */}}
{{- define "postino.grpcMode" -}}
{{- ternary "insecure" (printf "spiffe://%s" .grpc.tls.trustDomain) .grpc.insecure -}}
{{- end -}}

{{/*
Other names than those of the store that this release has: there would be a new and empty one in its place.
The ConfigMap remembers them while a StatefulSet is made anew.
*/}}
{{- define "postino.guards.names" -}}
{{- $full := include "postino.fullname" . -}}
{{- $name := get (include "postino.selector" . | fromYaml) "app.kubernetes.io/name" -}}
{{- $sets := (lookup "apps/v1" "StatefulSet" .Release.Namespace "" | default dict).items | default list -}}
{{- $configs := (lookup "v1" "ConfigMap" .Release.Namespace "" | default dict).items | default list -}}
{{- range $one := concat $sets $configs -}}
{{- $labels := $one.metadata.labels | default dict -}}
{{- $end := get (dict "store" "-store" "config" "-config") (get $labels "app.kubernetes.io/component") -}}
{{- /* A chart of charts may have several, each by a name of its own. */ -}}
{{- $same := regexMatch (printf "^%s-[0-9]+[.]" $.Chart.Name) (get $labels "helm.sh/chart") -}}
{{- if and $end $same (hasSuffix $end $one.metadata.name) (eq (get $labels "app.kubernetes.io/part-of") "postino") (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) -}}
{{- $fullBefore := trimSuffix $end $one.metadata.name -}}
{{- $nameBefore := get $labels "app.kubernetes.io/name" -}}
{{- if or (ne $full $fullBefore) (ne $name $nameBefore) -}}
{{- fail (printf "\n\nfullnameOverride, nameOverride: the store of this release is %s-store (%s), and these values would replace it with an empty one, %s-store (%s). Keep\n  --set fullnameOverride=%s --set nameOverride=%s" $fullBefore $nameBefore $full $name $fullBefore $nameBefore) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Not empty if a store pod holds no data and no vote: (list NAMESPACE POD). It has not started, and its volume does not
exist yet or was created for this very pod. Kubernetes creates a claim just before its first pod.
*/}}
{{- define "postino.storeNeverRan" -}}
{{- $pod := lookup "v1" "Pod" (first .) (last .) | default dict -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" (first .) (print "data-" (last .)) | default dict -}}
{{- $isWaiting := eq (dig "status" "phase" "" $pod) "Pending" -}}
{{- range dig "status" "containerStatuses" list $pod -}}
{{- if or .containerID .lastState }}{{- $isWaiting = false }}{{- end -}}
{{- end -}}
{{- $isEmpty := eq (dig "status" "phase" "Pending" $claim) "Pending" -}}
{{- if and $isWaiting (not $isEmpty) -}}
{{- $format := "2006-01-02T15:04:05Z07:00" -}}
{{- $gap := sub (mustToDate $format $pod.metadata.creationTimestamp).Unix (mustToDate $format $claim.metadata.creationTimestamp).Unix -}}
{{- $isEmpty = and (ge $gap 0) (le $gap 5) -}}
{{- end -}}
{{- if and $isWaiting $isEmpty }}yes{{ end -}}
{{- end -}}

{{/*
What would hurt the store that is there: "set" is its StatefulSet, "config" its ConfigMap, both empty
if there are none. The ConfigMap remembers replicas and shards while a StatefulSet is made anew. Until the
cluster is founded, no store can be ready, and only what Kubernetes forbids or what could delete a volume is refused.
*/}}
{{- define "postino.guards.upgrade" -}}
{{- $values := .values -}}
{{- $noted := dig "metadata" "annotations" (dict) (.config | default dict) | default dict -}}
{{- $replicas := dig "spec" "replicas" 0 (.set | default dict) | default (index $noted "postino/store-replicas") | default 0 | int -}}
{{- $retry := .founding.retry -}}
{{- $ready := dig "status" "readyReplicas" 0 (.set | default dict) | int -}}
{{- $repairs := eq (int $values.store.repairRevision) (int .revision) -}}
{{- /* The last pods do not count if they never ran. The hook, which a repair skips, confirms that they are no members. */ -}}
{{- if and .set (not $retry) (not $repairs) -}}
{{- range $number := untilStep (sub $replicas 1 | int) (sub (max $ready $values.store.replicas) 1 | int) -1 -}}
{{- if and (eq (add1 $number) $replicas) (include "postino.storeNeverRan" (list $.namespace (printf "%s-%d" $.name $number))) -}}
{{- $replicas = $number -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- /* No pod of an earlier attempt stays, and all volumes do. */ -}}
{{- $afresh := and $retry (or .replaces (not .set)) -}}
{{- if and (lt (int $values.store.replicas) $replicas) (not (and $afresh (ne $values.store.persistence.whenScaled "Delete"))) -}}
{{- if and $retry .set -}}
{{- fail (printf "\n\nstore.replicas: %d -> %d is refused: it could delete volumes. %s" $replicas (int $values.store.replicas) .discard) -}}
{{- else if not $retry -}}
{{- fail (printf "\n\nstore.replicas: %d -> %d is refused: removing pods could lose quorum or mail.\nFirst remove the nodes of the highest-numbered pods, if postino cluster status lists them (postino cluster drain NODE, then postino cluster remove NODE). Then run\n  kubectl -n %s scale statefulset %s --replicas=%d\nand repeat this upgrade. Or keep\n  --set store.replicas=%d" $replicas (int $values.store.replicas) .namespace .name (int $values.store.replicas) $replicas) -}}
{{- end -}}
{{- end -}}
{{- $shards := index $noted "postino/shards" | default 0 | int -}}
{{- if and $shards (not $retry) (ne (int $values.cluster.shards) $shards) -}}
{{- fail (printf "\n\ncluster.shards: %d -> %d is refused: it applies only to a new cluster. Add shards with postino cluster shards --count N, and keep\n  --set cluster.shards=%d" $shards (int $values.cluster.shards) $shards) -}}
{{- end -}}
{{- $mode := include "postino.grpcMode" $values -}}
{{- $modeBefore := index $noted "postino/grpc" | default $mode -}}
{{- if and .set (not $afresh) (ne $mode $modeBefore) -}}
{{- fail (printf "\n\ngrpc: %s -> %s is refused while pods run: old and new pods could not connect to each other. Stop them all. The volumes stay, and other servers retry their mail:\n  kubectl -n %s delete statefulset %s --cascade=orphan\n  kubectl -n %s delete deployment,pod -l app.kubernetes.io/instance=%s\nThen repeat this upgrade" $modeBefore $mode .namespace .name .namespace .release) -}}
{{- end -}}
{{- if .set -}}
{{- /* With the policy Parallel Kubernetes replaces the last pod, whether or not those before it are ready (kubernetes#96218). */ -}}
{{- if and (lt $ready $replicas) (not $retry) (not $repairs) -}}
{{- fail (printf "\n\n%d of %d store pods are ready, and stopping another one could lose quorum. Wait until all are ready, or inspect them:\n  kubectl -n %s get pod -l app.kubernetes.io/instance=%s,app.kubernetes.io/component=store\nIf this upgrade is the repair, add the following, which is valid for this upgrade only. Then delete the broken pod, so that it is replaced first:\n  --set store.repairRevision=%d%s" $ready $replicas .namespace .release (int .revision) (ternary "" (print "\n" .reinstall) .founding.runs)) -}}
{{- end -}}
{{- end -}}
{{- /* With a patch, the values do not tell what is wanted. */ -}}
{{- $patched := false -}}
{{- range $values.patches -}}
{{- if hasKey (.merge.spec | default dict) "volumeClaimTemplates" }}{{- $patched = true }}{{- end -}}
{{- end -}}
{{- if and .set (not $patched) -}}
{{- $claims := dig "spec" "volumeClaimTemplates" (list) .set -}}
{{- if ne (len $claims) 1 -}}
{{- fail (printf "\n\nThe StatefulSet %s has %d volume claim templates, but this chart creates one: it is not this chart's. Choose another release name, or inspect it:\n  kubectl -n %s get statefulset %s -o yaml" .name (len $claims) .namespace .name) -}}
{{- end -}}
{{- $claim := (first $claims).spec -}}
{{- $want := $values.store.persistence -}}
{{- $again := printf "  kubectl -n %s delete statefulset %s --cascade=orphan\nThen repeat this upgrade. The pods and their volumes stay" .namespace .name -}}
{{- if $retry }}{{- $again = print "start again. " .discard }}{{- end -}}
{{- $size := dig "resources" "requests" "storage" "" $claim -}}
{{- if ne (include "postino.bytes" $size) (include "postino.bytes" $want.size) -}}
{{- if $retry }}{{- fail (printf "\n\nstore.persistence.size: %s -> %s: a StatefulSet cannot resize its volumes. %s" $size $want.size .discard) }}{{- end -}}
{{- fail (printf "\n\nstore.persistence.size: %s -> %s: a StatefulSet cannot resize its volumes. Expand them, if their storage class allows it:\n  kubectl -n %s get pvc -o name -l app.kubernetes.io/instance=%s,app.kubernetes.io/component=store | xargs -I{} kubectl -n %s patch {} -p '{\"spec\":{\"resources\":{\"requests\":{\"storage\":\"%s\"}}}}'\n%s" $size $want.size .namespace .release .namespace $want.size $again) -}}
{{- end -}}
{{- /* Class, labels and annotations: the cluster or a post-renderer may have set what the values do not say. */ -}}
{{- $class := $want.storageClassName | default $values.storageClassName -}}
{{- /* A retry that drops a wrong class wants the default one. */ -}}
{{- $waits := and $retry (lookup "v1" "PersistentVolumeClaim" .namespace (printf "data-%s-0" .name) | default dict | dig "status" "phase" "" | eq "Pending") -}}
{{- if and (or $class $waits) (ne ($class | default "") (dig "storageClassName" "" $claim)) -}}
{{- fail (printf "\n\n%sstorageClassName: %q -> %q is refused: a volume cannot change its storage class.\n%s" (ternary "" "store.persistence." (empty $want.storageClassName)) (dig "storageClassName" "" $claim) ($class | default "") (ternary .discard (include "postino.storeClass.steps" (list .namespace .name $replicas $values.config)) $retry)) -}}
{{- end -}}
{{- if ne (toJson $want.accessModes) (toJson (dig "accessModes" (list) $claim)) -}}
{{- fail (printf "\n\nstore.persistence.accessModes: a StatefulSet cannot change them. Keep %s, or\n%s" (toJson (dig "accessModes" (list) $claim)) $again) -}}
{{- end -}}
{{- range $key := list "labels" "annotations" -}}
{{- /* Without those that the chart gives. */ -}}
{{- $old := omit (index $claims 0 "metadata" $key | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" -}}
{{- $new := omit (index $want $key | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" -}}
{{- if ne (merge $new $old | toJson) (toJson $old) -}}
{{- fail (printf "\n\nstore.persistence.%s: a StatefulSet cannot change them. Keep %s, or\n%s" $key (toJson $old) $again) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* How many bytes a quantity of Kubernetes is. It keeps numbers and not texts: 1024Gi is 1Ti when it is read again. */}}
{{- define "postino.bytes" -}}
{{- $units := dict "m" 0.001 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18
      "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 -}}
{{- $text := toString . -}}
{{- $number := regexFind "^[+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][-+]?[0-9]+)?" $text -}}
{{- $unit := trimPrefix $number $text -}}
{{- if not (and $number (hasKey $units $unit)) -}}
{{- fail (printf "\n\n%q is not a quantity of Kubernetes, such as 512Mi, 1.5Gi or 2G" $text) -}}
{{- end -}}
{{- mulf $number (get $units $unit) -}}
{{- end -}}
