{{- $sentinel := set (pick $ "Values" "Release" "Chart") "component" "sentinel" }}
{{- $_ := set $sentinel "ports" (dict "sentinel" 26379 "raft" 27379) }}
{{- include "holdfast.statefulSet" $sentinel }}
