{{/*
The components' configuration files.
*/}}

{{/*
Writes directives as TOML. It takes a list of the directives that the chart depends on, the user's directives, and the
name of the value that holds the latter.
*/}}
{{- define "holdfast.directives" -}}
{{- $fixed := first . }}
{{- range $key, $value := $fixed }}
{{ $key }} = {{ toRawJson $value }}
{{- end }}
{{- range $key, $value := index . 1 }}
{{- if or (hasKey $fixed $key) (eq $key "password") }}
{{- fail (printf "%s.%s is set by the chart: remove it" (last $) $key) }}
{{- end }}
{{ $key }} = {{ toRawJson $value }}
{{- end }}
{{- end }}

{{/* The kind of TLS: off, on (the user's certificate), group (the group's CA), or optional (between off and group). */}}
{{- define "holdfast.tls" -}}
{{- $tls := .Values.tls }}
{{- if and $tls.existingSecret $tls.groupCASecret }}
{{- fail "tls.existingSecret cannot be combined with tls.groupCASecret: remove one of them" }}
{{- else if and $tls.optional (not $tls.groupCASecret) }}
{{- fail "tls.optional needs tls.groupCASecret: set both or neither" }}
{{- else if $tls.groupCASecret }}{{ empty $tls.optional | ternary "group" "optional" }}
{{- else }}{{ empty $tls.existingSecret | ternary "off" "on" }}
{{- end }}
{{- end }}

{{/*
The files of a component's pods, as JSON. They are part of the pod template, so a pod keeps those of its own revision.
Every pod has a proxy.toml, from which the tools learn the group.
*/}}
{{- define "holdfast.files" -}}
{{- $files := dict }}
{{- range list "node" "sentinel" "proxy" }}
{{- if or (eq . "proxy") (has $.component (list . "check" nil)) }}
{{- $_ := set $files (print . ".toml") (print (include (print "holdfast.config." .) $ | trim) "\n") }}
{{- end }}
{{- end }}
{{- toJson $files }}
{{- end }}

{{/*
A component's arguments. A user's password arrives in a variable, and the program hides it from ps. The "user" directive
is here too: a flag would replace it, and log collectors copy a pod's annotations. Kubernetes turns $$ into $.
*/}}
{{- define "holdfast.args" -}}
{{- $args := list .component (printf "/etc/holdfast/%s.toml" .component) }}
{{- $host := printf "$(POD_NAME).%s.%s" (include "holdfast.name" .) (include "holdfast.domain" .) }}
{{- if eq .component "sentinel" }}
{{- $args = concat $args (list "--raft.id" "$(POD_NAME)" "--announce-ip" $host) }}
{{- else if eq .component "node" }}
{{- $args = concat $args (list "--replica-announce-ip" $host) }}
{{- range $i, $name := include "holdfast.users" . | fromYamlArray }}
{{- $rules := regexFindAll `\S+` (replace "$" "$$" (get $.Values.auth.users $name).rules) -1 }}
{{- $args = concat $args (list "--user" $name "on" (printf ">$(USER_PASSWORD_%d)" $i)) $rules }}
{{- end }}
{{- end }}
{{- with and (ne .component "proxy") ((get .Values .component).config).user }}
{{- range kindIs "string" . | ternary (list .) . }}
{{- $args = concat $args (list "--user" (replace "$" "$$" .)) }}
{{- end }}
{{- end }}
{{- toYaml $args }}
{{- end }}

{{/* The directives that all components have, as YAML. It takes a list of the context and the client port. */}}
{{- define "holdfast.listeners" -}}
bind: ["*", "-::*"]
admin: ":9121"
password-file: /etc/holdfast/auth/passwords
{{- if (first .).Values.tls.existingSecret }}
port: 0
tls-port: {{ last . }}
tls-cert-file: /etc/holdfast/tls/tls.crt
tls-key-file: /etc/holdfast/tls/tls.key
tls-ca-cert-file: /etc/holdfast/tls/ca.crt
tls-replication: true
{{- else }}
port: {{ last . }}
{{- end }}
{{- if (first .).Values.tls.groupCASecret }}
tls-group-ca: /etc/holdfast/tls/ca.pem
tls-group-optional: {{ eq (include "holdfast.tls" (first .)) "optional" }}
{{- end }}
{{- end }}

{{/* Converts the nodes' memory limit, a Kubernetes quantity, to bytes. */}}
{{- define "holdfast.bytes" -}}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $number := regexFind "^[0-9.]+(e[+]?[0-9]+)?" (toString .) }}
{{- $unit := get $units (trimPrefix $number (toString .)) }}
{{- if not (and $number $unit) }}
{{- fail (printf "node.resources.limits.memory is %v: write a size such as 512Mi or 4Gi" .) }}
{{- end }}
{{- mulf $number $unit | int64 }}
{{- end }}

{{/* The directives for the other site, as YAML. Those without a value are left out, because 0.2.0 refuses them. */}}
{{- define "holdfast.sourceDirectives" -}}
{{- $source := .Values.source | default dict }}
{{- range $value, $directive := dict "user" "source-user" "tls" "source-tls" "psyncCommand" "source-psync-command" }}
{{- with get $source $value }}
{{ $directive }}: {{ quote . }}
{{- end }}
{{- end }}
{{- if $source.existingSecret }}
source-password-file: /etc/holdfast/source/passwords
{{- end }}
{{- if $source.caSecret }}
source-ca: /etc/holdfast/source/ca.pem
{{- end }}
{{- end }}

{{- define "holdfast.config.node" -}}
{{- $node := .Values.node }}
{{- $service := printf "%s-join.%s:6379" (include "holdfast.fullname" .) (include "holdfast.domain" .) }}
{{- $fixed := include "holdfast.listeners" (list . 6379) | fromYaml }}
{{- $fixed = merge $fixed (dict "dir" "/data" "managed" "yes" "control-port" 16379 "replicaof" $service) (include "holdfast.backupDirectives" . | fromYaml) }}
{{- $fixed = merge $fixed (include "holdfast.sourceDirectives" . | fromYaml) }}
{{- $config := dict "appendonly" true "aof-timestamp-enabled" true }}
{{- with (($node.resources).limits).memory }}
{{- $_ := set $config "maxmemory" (div (mul (include "holdfast.bytes" .) $node.maxmemoryPercent) 100) }}
{{- end }}
{{- include "holdfast.directives" (list $fixed (omit (mergeOverwrite $config $node.config) (and .component "user" | default "")) "node.config") }}
{{- end }}

{{/* The file names at most three nodes, so that adding more does not restart the sentinels. */}}
{{- define "holdfast.config.sentinel" -}}
{{- $sentinel := .Values.sentinel }}
{{- $fixed := set (include "holdfast.listeners" (list . 26379) | fromYaml) "dir" "/data" }}
{{- include "holdfast.directives" (list $fixed (omit ($sentinel.config | default dict) (and .component "user" | default "")) "sentinel.config") }}

[raft]
{{- $members := list }}
{{- range until (int $sentinel.replicas) }}
{{- $host := include "holdfast.host" (list $ "sentinel" .) }}
{{- $members = append $members (printf "%s=%s:27379" (splitList "." $host | first) $host) }}
{{- end }}
{{- $fixed = dict "listen" ":27379" "members" $members "tls" (empty .Values.tls.existingSecret | ternary "no" "yes") }}
{{- include "holdfast.directives" (list $fixed $sentinel.raft "sentinel.raft") }}

[[monitor]]
{{- $nodes := list }}
{{- range until (min 3 .Values.node.replicas | int) }}
{{- $nodes = append $nodes (print (include "holdfast.host" (list $ "node" .)) ":6379") }}
{{- end }}
{{- $fixed = dict "name" (include "holdfast.group" .) "master" (first $nodes) "replicas" (rest $nodes) }}
{{- $monitor := dict "quorum" (div $sentinel.replicas 2 | add1) }}
{{- /* The nodes survive as many losses as the sentinels only if as many replicas confirm each write. */}}
{{- $losses := div (sub (min .Values.node.replicas $sentinel.replicas) 1) 2 }}
{{- if gt $losses 1 }}
{{- $_ := set $monitor "write-acks" $losses }}
{{- end }}
{{- $monitor = mergeOverwrite $monitor $sentinel.monitor }}
{{- include "holdfast.directives" (list $fixed $monitor "sentinel.monitor") }}
{{- end }}

{{- define "holdfast.config.proxy" -}}
{{- $sentinels := list }}
{{- range until (int .Values.sentinel.replicas) }}
{{- $sentinels = append $sentinels (print (include "holdfast.host" (list $ "sentinel" .)) ":26379") }}
{{- end }}
{{- $fixed := include "holdfast.listeners" (list . 6380) | fromYaml }}
{{- $fixed = merge $fixed (dict "group" (include "holdfast.group" .) "sentinels" $sentinels "sentinel-kind" "holdfast") }}
{{- $config := dict }}
{{- /* Other pods get no more than their tools need, so that a change for the proxies does not restart them. */}}
{{- if has .component (list "proxy" "check" nil) }}
{{- $config = .Values.proxy.config | default dict }}
{{- if and (hasKey $config "load-balanced") (or .Values.proxy.loadBalanced (ne (toString (get $config "load-balanced")) "false")) }}
{{- fail "proxy.config.load-balanced is set by the chart: use proxy.loadBalanced instead" }}
{{- else if and (not (hasKey $config "load-balanced")) (include "holdfast.loadBalanced" .) }}
{{- $_ := set $fixed "load-balanced" (eq (include "holdfast.loadBalanced" .) "true") }}
{{- end }}
{{- if or .Values.tls.existingSecret (and .Values.tls.groupCASecret .Values.tls.authClients) }}
{{- $_ := set $fixed "tls-auth-clients" (.Values.tls.authClients | ternary "yes" "no") }}
{{- end }}
{{- if .Values.tls.groupCASecret }}
{{- $name := include (empty .variant | ternary "holdfast.fullname" "holdfast.name") . }}
{{- $names := list $name (print $name "." .Release.Namespace) (print $name "." .Release.Namespace ".svc") (print $name "." (include "holdfast.domain" .)) }}
{{- $_ := set $fixed "tls-group-names" (concat $names (.Values.tls.extraNames | default list)) }}
{{- end }}
{{- end }}
{{- if .Values.tls.groupCASecret }}
{{- $fixed = mergeOverwrite $fixed (dict "tls-port" 6381 "port" (empty .Values.tls.optional | ternary 0 6380)) }}
{{- end }}
{{- if not (get $config "read-policy") }}
{{- $config = omit $config "read-policy" }}
{{- end }}
{{- include "holdfast.directives" (list $fixed $config "proxy.config") }}
{{- /* A proxy of 0.5.0 reads this comment: see conf/fresh_default.go. */}}
# holdfast: consistency defaults to "fresh"
{{- end }}

{{/* The names of the declared users, as YAML. With --reuse-values, null removes one. */}}
{{- define "holdfast.users" -}}
{{- range $name, $user := .Values.auth.users }}
{{- if and $user (eq $.component "node") }}
- {{ quote $name }}
{{- end }}
{{- end }}
{{- end }}
