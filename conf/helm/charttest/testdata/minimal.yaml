# Turns off every optional part of the chart.
node: {replicas: 2, persistence: {enabled: false}, resources: null}
sentinel: {persistence: {enabled: false}}
proxy: {replicas: 1}
topologySpread: null
podSecurityContext: {fsGroup: null}
podDisruptionBudget: {enabled: false}
networkPolicy: {enabled: false}
