{{/*
With the Parallel policy, the StatefulSet controller begins an update by deleting the last pod, whatever the state of
the others. It has no setting against that: maxUnavailable needs a feature gate, and any rollingUpdate field makes it
re-create deleted pods at the untried revision. So:

 1. An upgrade is refused if it would stop a ready pod while another is down. Without lookup, check.yaml does that.
 2. A pod that is deleted keeps running until the others are ready, for at most half of its grace period.
*/}}

{{/* Rule 1. The context also has "checksum", that of the new pod template. It needs the right to read pods only while one is down. */}}
{{- define "holdfast.refuseSecondLoss" -}}
{{- $name := include "holdfast.name" . }}
{{- $own := get .Values .component }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $resumes := eq (dig "spec" "updateStrategy" "type" "" $set) "OnDelete" | and (ne (dig "status" "updatedReplicas" 0 $set | int) (int $own.replicas)) }}
{{- $degraded := lt (dig "status" "readyReplicas" 0 $set | int) (dig "spec" "replicas" 0 $set | int) }}
{{- if and $degraded (ne (toString $own.updateStrategy) "OnDelete") (or $resumes (ne (dig "metadata" "annotations" "checksum/pods" "" $set) .checksum)) }}
{{- $count := min $own.replicas $set.spec.replicas | int }}
{{- $down := list }}
{{- range until $count }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (print $name "-" .) }}
{{- $ready := false }}
{{- range ($pod.status).conditions }}{{ $ready = or $ready (and (eq .type "Ready") (eq .status "True")) }}{{ end }}
{{- if or (not $ready) ($pod.metadata).deletionTimestamp }}{{ $down = append $down . }}{{ end }}
{{- end }}
{{- /* The last pod is replaced first anyway, and if all are down there is nothing to protect. */}}
{{- if and $down (lt (first $down) (sub $count 1)) (lt (len $down) $count) }}
{{- fail (printf "%s-%d is not ready, and this upgrade would stop another pod. Wait until it is ready. If the upgrade repairs it, add --set %s.updateStrategy=OnDelete, delete that pod, and when it is ready upgrade with RollingUpdate" $name (first $down) $.component) }}
{{- end }}
{{- end }}
{{- end }}

{{/*
The arguments that wait until a pod may stop. It takes a list of the context, the pod's name (empty: this pod) and the seconds to wait.
Only the two nodes that always exist are named. If scaling changed the pod template, the controller would replace a pod
while it removes another.
*/}}
{{- define "holdfast.awaitSpare" -}}
{{- $c := first . }}
{{- $service := printf "%s.%s" (include "holdfast.name" $c) (include "holdfast.domain" $c) }}
{{- $names := list $service }}
{{- range until (eq $c.component "node" | ternary 2 $c.Values.sentinel.replicas | int) }}
{{- $names = append $names (include "holdfast.host" (list $c $c.component .)) }}
{{- end -}}
- health
- --spare-among={{ join "," $names }}
- --timeout={{ last . }}s
- {{ with index . 1 }}{{ . }}.{{ $service }}{{ else }}127.0.0.1{{ end }}:9121
{{- end }}
