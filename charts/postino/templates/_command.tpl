{{/*
The pod of a script that does the work of an operator. It runs where store pods may.
  at          $
  name        of the container and of the script in files/
  restart     its restart policy
  inline      true if it brings its script along: the ConfigMap is then that of another revision
  env         variables of the script, a map; a value that is a map is its valueFrom
  resources   those of the container; by default jobs.resources
  backups     true if it needs the backups: their volume or bucket, the master keys, and scratch space of any size
  archive     true if it needs the log archive in the same way
  stores      claims of stores, mounted read-only at /stores/CLAIM
  sources     of a projected volume, mounted at /etc/postino/NAME
*/}}
{{- define "postino.command" -}}
{{- $ := .at -}}
{{- $pod := list $ .name -}}
{{- $needs := ternary (ternary "" "backup" (empty .backups)) "archive" (empty .archive) -}}
{{- $storage := ternary list (include "postino.storage.volumes" (list $ $needs) | fromJsonArray) (empty $needs) -}}
{{- $archive := and .archive $.Values.archive.existingClaim -}}
{{- $claim := and .backups (not (include "postino.bucket" (list $ "backup.bucket") | fromJson)) -}}
restartPolicy: {{ .restart }}
serviceAccountName: {{ include "postino.serviceAccountOf" (list $ $needs) }}
{{ include "postino.commandPod" $ }}
containers:
  - name: {{ .name }}
    image: {{ include "postino.image" $ | quote }}
    imagePullPolicy: {{ $.Values.image.pullPolicy }}
    {{- if .inline }}
    command:
      - bash
      - -c
      - |
        {{- include "postino.script" (list $ (printf "%s.sh" .name)) | nindent 8 }}
    {{- else }}
    command: [bash, /scripts/{{ .name }}.sh]
    {{- end }}
    securityContext:
      {{- include "postino.containerSecurity" $ | nindent 6 }}
    env:
      {{- range $key, $value := .env }}
      - name: {{ $key }}
        {{- if kindIs "map" $value }}
        valueFrom: {{ toJson $value }}
        {{- else }}
        value: {{ $value | quote }}
        {{- end }}
      {{- end }}
      {{- with and .backups (include "postino.backupEnv" $ | fromJsonArray) }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      {{- with and .archive (include "postino.archive.env" $ | fromJsonArray) }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      {{- with include "postino.adminEnv" $ }}
      {{- . | nindent 6 }}
      {{- end }}
    resources:
      {{- .resources | default (include "postino.jobResources" $ | fromJson) | toYaml | nindent 6 }}
    volumeMounts:
      {{- if not .inline }}
      - name: scripts
        mountPath: /scripts
        readOnly: true
      {{- end }}
      # Where bash keeps a here-string that no pipe holds, such as the state of 70 shards.
      - name: tmp
        mountPath: /tmp
      {{- with include "postino.certificateMounts" $pod | trim }}
      {{- . | nindent 6 }}
      {{- end }}
      {{- range $storage }}
      - {name: {{ .name }}, mountPath: /etc/postino/{{ .name }}, readOnly: true}
      {{- end }}
      {{- if $claim }}
      - name: backups
        mountPath: /backups
      {{- end }}
      {{- if $archive }}
      - {name: archive, mountPath: /archive, readOnly: true}
      {{- end }}
      {{- range $index, $name := .stores }}
      - {name: store-{{ $index }}, mountPath: /stores/{{ $name }}, readOnly: true}
      {{- end }}
      {{- if .sources }}
      - name: input
        mountPath: /etc/postino/{{ .name }}
        readOnly: true
      {{- end }}
volumes:
  {{- if not .inline }}
  - name: scripts
    configMap:
      name: {{ include "postino.fullname" $ }}-scripts
  {{- end }}
  - name: tmp
    {{- if $needs }}
    emptyDir: {}
    {{- else }}
    emptyDir:
      sizeLimit: 64Mi
    {{- end }}
  {{- with include "postino.certificateVolumes" $pod | trim }}
  {{- . | nindent 2 }}
  {{- end }}
  {{- with $storage }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- if $claim }}
  - name: backups
    persistentVolumeClaim:
      claimName: {{ include "postino.backupClaim" $ }}
  {{- end }}
  {{- with $archive }}
  - {name: archive, persistentVolumeClaim: {claimName: {{ quote . }}}}
  {{- end }}
  {{- range $index, $name := .stores }}
  - {name: store-{{ $index }}, persistentVolumeClaim: {claimName: {{ quote $name }}}}
  {{- end }}
  {{- with .sources }}
  - name: input
    projected:
      defaultMode: 0440
      sources:
        {{- toYaml . | nindent 8 }}
  {{- end }}
{{- end -}}

{{/* The resources of a hook's or a small Job's container, as JSON. */}}
{{- define "postino.jobResources" -}}
{{- .Values.jobs.resources | default dict | toJson -}}
{{- end -}}

{{/* The timeout of a hook, which includes the image pull. Argo CD has none of its own. */}}
{{- define "postino.hookDeadline" -}}
activeDeadlineSeconds: 1800
{{- end -}}

{{/*
The limits of a hook that is a pod. Without --wait, Helm 4 deletes the pod of an earlier attempt and creates the next at
once. That fails if the first is still terminating, as one with a missing image would be.
*/}}
{{- define "postino.hookPodLimits" -}}
{{ include "postino.hookDeadline" . }}
terminationGracePeriodSeconds: 0
{{- end -}}

{{/* What a hook prints when it refuses a rollback. It cannot know the number of the pending revision, so labels select it. */}}
{{- define "postino.refusedRollback" -}}
A refused rollback changes nothing, but Helm may leave it pending, which blocks upgrades. This command removes its record:
  kubectl -n {{ .Release.Namespace }} delete secret -l owner=helm,name={{ .Release.Name }},status=pending-rollback
{{- end -}}

{{/* A script in files/, with member.sh in place of the line that sources it: (list $ "guard.sh") */}}
{{- define "postino.script" -}}
{{- $files := (index . 0).Files -}}
{{- $source := `source "${BASH_SOURCE[0]%/*}/member.sh"` -}}
{{- $files.Get (printf "files/%s" (index . 1)) | replace $source ($files.Get "files/member.sh" | trim) -}}
{{- end -}}

{{/* What such a pod may do, and where it runs. */}}
{{- define "postino.commandPod" -}}
{{- $store := include "postino.tier" (list . "store") | fromJson -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{ include "postino.dnsConfig" . }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  {{- include "postino.podSecurity" . | nindent 2 }}
{{- with $store.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $store.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with ($store.affinity | default dict).nodeAffinity }}
affinity:
  nodeAffinity:
    {{- toYaml . | nindent 4 }}
{{- end }}
{{- end -}}

{{/*
The end of a Job's name: (list $ SPEC). A Job cannot be changed, and one that has failed does not start again: each
has its name. Tools that only render have but one revision, so that patches of all Jobs count, too. An install
counts its revisions anew, and must not adopt a Job that an uninstall has left.
*/}}
{{- define "postino.stamp" -}}
{{- $ := index . 0 -}}
{{- $text := printf "%d %s" $.Release.Revision (index . 1) -}}
{{- range $.Values.patches -}}
{{- if and (eq (default "Job" .kind) "Job") (not .name) }}{{- $text = printf "%s %s" $text (toJson .merge) }}{{- end -}}
{{- end -}}
{{- if $.Release.IsInstall -}}
{{- range include "postino.founding.jobs" $ | fromJsonArray }}{{- $text = print $text .uid }}{{- end -}}
{{- end -}}
{{- $text | sha256sum | trunc 8 -}}
{{- end -}}

{{/*
Labels and annotations of a Job's pod: (list $ "backup"). It gets the labels of the store pods, but not their
annotations, which may inject a sidecar that never exits.
*/}}
{{- define "postino.jobMetadata" -}}
{{- $store := include "postino.tier" (list (index . 0) "store") | fromJson -}}
{{- include "postino.podMetadata" (concat . (list $store.podLabels dict)) -}}
{{- end -}}

{{/*
The same for a hook's pod, with its name: (list $ NAME "check" ANNOTATIONS). OpenShift would admit a pod that an
administrator creates under another SCC, with which it could not read its certificate.
*/}}
{{- define "postino.hookMetadata" -}}
{{- $ := index . 0 -}}
{{- $store := include "postino.tier" (list $ "store") | fromJson -}}
{{ include "postino.metadata" (list $ (index . 1) (index . 2) $store.podLabels) }}
annotations:
  {{- merge (dict) (index . 3) (dict
        "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded"
        "openshift.io/required-scc" "restricted-v2") ($.Values.commonPodAnnotations | default dict) | toYaml | nindent 2 }}
{{- end -}}
