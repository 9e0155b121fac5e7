{{/* The family and the prefix of a network as text, so that hasPrefix tells containment: 10.0.0.0/8 is "4:00001010". */}}
{{- define "postino.networkBits" -}}
{{- $address := splitList "/" . | first | lower -}}
{{- $length := splitList "/" . | last | atoi -}}
{{- $six := contains ":" $address -}}
{{- $halves := list -}}
{{- $valid := true -}}
{{- range $half := splitList "::" $address -}}
{{- $bits := "" -}}
{{- range $group := ternary list (splitList ":" $half) (empty $half) -}}
{{- if regexMatch `^[0-9]{1,3}(\.[0-9]{1,3}){3}$` $group -}}
{{- range splitList "." $group }}{{- $bits = printf "%s%08b" $bits (atoi .) }}{{- $valid = and $valid (lt (atoi .) 256) }}{{- end -}}
{{- else if regexMatch "^[0-9a-f]{1,4}$" $group -}}
{{- $bits = printf "%s%016b" $bits (int (print "0x" $group)) -}}
{{- else -}}
{{- $valid = false -}}
{{- end -}}
{{- end -}}
{{- $halves = append $halves $bits -}}
{{- end -}}
{{- $gap := ternary (sub 128 (len (join "" $halves)) | max 0) 0 (eq (len $halves) 2) -}}
{{- $bits := join (repeat (int $gap) "0") $halves -}}
{{- if not (and $valid (le (len $halves) 2) (eq (len $bits) (ternary 128 32 $six)) (le $length (len $bits))) -}}
{{- fail (printf "\n\nnetworkPolicy.smtp: %s is not a network, such as 10.0.0.0/8 or fd00::/8" .) -}}
{{- end -}}
{{- ternary 6 4 $six }}:{{ substr 0 $length $bits -}}
{{- end -}}

{{/*
networkPolicy.smtp as NetworkPolicy peers, in JSON. The API server takes only exceptions that lie strictly inside their
network. So a network that is listed inside an exception stays open, and an exception outside all networks has no effect.
*/}}
{{- define "postino.internet" -}}
{{- $smtp := .Values.networkPolicy.smtp -}}
{{- $peers := list -}}
{{- range $cidr := $smtp.cidrs -}}
{{- $block := dict "cidr" $cidr -}}
{{- $network := include "postino.networkBits" $cidr -}}
{{- range $except := $smtp.except -}}
{{- $part := include "postino.networkBits" $except -}}
{{- if eq $part $network -}}
{{- fail (printf "\n\nnetworkPolicy.smtp: %s is both in cidrs and in except. Remove it from cidrs to close it, or from except to open it" $cidr) -}}
{{- else if hasPrefix $network $part -}}
{{- $_ := set $block "except" (append ($block.except | default list) $except) -}}
{{- end -}}
{{- end -}}
{{- $peers = append $peers (dict "ipBlock" $block) -}}
{{- end -}}
{{- toJson $peers -}}
{{- end -}}
