{{- $sentinel := set (pick $ "Values" "Release" "Chart") "component" "sentinel" }}
{{- $host := printf "$(POD_NAME).%s.%s" (include "holdfast.name" $sentinel) (include "holdfast.domain" .) }}
{{- $_ := set $sentinel "ports" (dict "sentinel" 26379 "raft" 27379) }}
{{- $_ = set $sentinel "flags" (list "--raft.id" "$(POD_NAME)" "--announce-ip" $host) }}
{{- include "holdfast.statefulSet" $sentinel }}
