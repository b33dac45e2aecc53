{{- $node := set (pick $ "Values" "Release" "Chart") "component" "node" }}
{{- $_ := set $node "ports" (dict "redis" 6379 "control" 16379) }}
{{- include "holdfast.statefulSet" $node }}
---
# A new node joins through this name. It lists only ready nodes, so the node neither asks itself nor depends on one pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.fullname" . }}-join
  {{- include "holdfast.metadata" $node | nindent 2 }}
spec:
  clusterIP: None
  selector: {{- include "holdfast.selector" $node | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
