{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}

{{/* broker.xml of one pod. Takes `root`, `pods` and its `index` among them. The function `html` also escapes for XML. */}}
{{- define "hind.brokerXml" -}}
{{- $values := .root.Values -}}
<?xml version="1.0" encoding="UTF-8"?>
<configuration xmlns="urn:activemq" xmlns:xi="http://www.w3.org/2001/XInclude">
  <core xmlns="urn:activemq:core">
    <name>{{ index .pods .index }}</name>
    <journal-directory>data/journal</journal-directory>
    <bindings-directory>data/bindings</bindings-directory>
    <paging-directory>data/paging</paging-directory>
    <large-messages-directory>data/large-messages</large-messages-directory>
    {{- include "hind.acceptors" .root | nindent 4 }}
    {{- if include "hind.hasPeers" .root }}{{ include "hind.cluster" . | nindent 4 }}{{ end }}
    {{- if $values.replicated }}{{ include "hind.haPolicy" . | nindent 4 }}{{ end }}
    {{- include "hind.securitySettings" $values.broker | nindent 4 }}
    {{- include "hind.addressSettings" $values.broker | nindent 4 }}
    {{- include "hind.addresses" $values.broker | nindent 4 }}
    {{- with $values.broker.xml }}{{ nindent 0 . }}{{ end }}
  </core>
</configuration>
{{- end -}}

{{/* `true` or `false`. An existing release keeps what it has; the charts up to 0.4.0 left the ports open, and no record. */}}
{{- define "hind.closesPassivePorts" -}}
{{- include "hind.find" . -}}
{{- if kindIs "bool" .Values.closePassivePorts -}}
  {{- .Values.closePassivePorts -}}
{{- else -}}
  {{- $record := lookup "v1" "ConfigMap" .Release.Namespace (print (include "hind.name" .) "-nodes") -}}
  {{- if or .Found.StatefulSet (and $record .Found.PersistentVolumeClaim) -}}
    {{- dig "data" "closePassivePorts" "false" $record -}}
  {{- else -}}
    {{- .Found.live -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "hind.acceptors" -}}
{{- $closes := eq (include "hind.closesPassivePorts" .) "true" -}}
{{- with .Values -}}
{{- $tls := ternary ";sslEnabled=true;keyStoreType=PEMCFG;keyStorePath=tls.pemcfg;sslAutoReload=true" "" (not (empty .tls.secretName)) -}}
{{- /* Most Core, STOMP and MQTT clients need a closed port to move on. The probes use the web port, and a replica connects to its peer. */ -}}
{{- $passive := ternary ";whilePassive=closed" "" .replicated -}}
<acceptors>
  <acceptor name="artemis">tcp://0.0.0.0:{{ int .ports.core }}?supportAdvisory=false;suppressInternalManagementObjects=false{{ $passive }}{{ $tls }}</acceptor>
  {{- range $name, $port := omit .ports "core" }}{{ if $port }}
  <acceptor name="{{ $name }}">tcp://0.0.0.0:{{ int $port }}?protocols={{ upper $name }}{{ if and $closes (ne $name "amqp") }}{{ $passive }}{{ end }}{{ $tls }}</acceptor>
  {{- end }}{{ end }}
</acceptors>
{{- end -}}
{{- end -}}

{{/* Connectors name pods, not addresses, because a new pod has a new address. start.sh fills in the password. */}}
{{- define "hind.cluster" -}}
{{- $values := .root.Values -}}
{{- $own := index .pods .index -}}
{{- $domain := include "hind.domain" .root -}}
{{- $tls := ternary (print "?sslEnabled=true;trustStorePath=/etc/hind/tls/" $values.tls.caKey) "" (not (empty $values.tls.secretName)) -}}
<connectors>
  {{- range .pods }}
  <connector name="{{ . }}">tcp://{{ . }}.{{ $domain }}:{{ int $values.ports.core }}{{ $tls }}</connector>
  {{- end }}
</connectors>
<cluster-user>hind:cluster</cluster-user>
<cluster-password>@CLUSTER_PASSWORD@</cluster-password>
<cluster-connections>
  {{- /* The names of the imported store-and-forward queues contain that of the operator's cluster connection. */}}
  <cluster-connection name="{{ if $values.persistence.arkmqResource }}my-cluster{{ else }}hind{{ end }}">
    <connector-ref>{{ $own }}</connector-ref>
    <message-load-balancing>{{ $values.broker.loadBalancing }}</message-load-balancing>
    <max-hops>1</max-hops>
    <static-connectors>
      {{- range without .pods $own }}
      <connector-ref>{{ . }}</connector-ref>
      {{- end }}
    </static-connectors>
  </cluster-connection>
</cluster-connections>
{{- end -}}

{{/* Competing primaries: there is no failback to interrupt clients, and a pod that lost its volume still knows its node id. */}}
{{- define "hind.haPolicy" -}}
{{- $node := printf "%s-node-%d" (include "hind.name" .root) (div .index 2) -}}
<ha-policy>
  <replication>
    <primary>
      <group-name>{{ $node }}</group-name>
      <coordination-id>{{ printf "%s/%s" .root.Release.Namespace $node | sha256sum | trunc 16 }}</coordination-id>
      <manager>
        <class-name>org.apache.artemis.lock.kube.KubeLockManager</class-name>
        <properties>
          <property key="lease-name" value="{{ $node }}"/>
          <property key="lease-timeout" value="{{ int .root.Values.leaseSeconds }}"/>
        </properties>
      </manager>
    </primary>
  </replication>
</ha-policy>
{{- end -}}

{{- define "hind.securitySettings" -}}
<security-settings>
  {{- range $match, $roles := .securitySettings }}{{ if kindIs "map" $roles }}
  {{- $granted := dict }}
  {{- range $role, $permissions := $roles }}{{ range $permissions }}
  {{- $_ := set $granted . (append (get $granted . | default list) $role) }}
  {{- end }}{{ end }}
  <security-setting match="{{ html $match }}">
    {{- range $permission, $holders := $granted }}
    <permission type="{{ $permission }}" roles="{{ join "," $holders }}"/>
    {{- end }}
  </security-setting>
  {{- end }}{{ end }}
</security-settings>
{{- end -}}

{{/* toJson keeps a large number from being printed as 1e+06. */}}
{{- define "hind.addressSettings" -}}
<address-settings>
  {{- range $match, $settings := .addressSettings }}{{ if $settings }}
  <address-setting match="{{ html $match }}">
    {{- range $element, $value := $settings }}
    <{{ $element }}>{{ ternary $value (toJson $value) (kindIs "string" $value) | html }}</{{ $element }}>
    {{- end }}
  </address-setting>
  {{- end }}{{ end }}
</address-settings>
{{- end -}}

{{- define "hind.addresses" -}}
<addresses>
  {{- range $address, $types := .addresses }}{{ if kindIs "map" $types }}
  <address name="{{ html $address }}">
    {{- range $type, $queues := $types }}
    <{{ $type }}>{{ range $queues }}<queue name="{{ html . }}"/>{{ end }}</{{ $type }}>
    {{- end }}
  </address>
  {{- end }}{{ end }}
</addresses>
{{- end -}}

{{- define "hind.roles" -}}
{{- $members := dict -}}
{{- range $user, $roles := .Values.auth.users }}{{ range $roles -}}
{{- $_ := set $members . (append (get $members . | default list) $user) -}}
{{- end }}{{ end -}}
{{- range $role, $users := $members }}{{ $role }}={{ join "," $users }}{{ "\n" }}{{ end -}}
{{- end -}}

{{/* The ConfigMap's data, rendered once. start.sh copies each `etc.NAME` into the instance. */}}
{{- define "hind.configuration" -}}
{{- if not (hasKey . "Configuration") }}{{ $_ := set . "Configuration" (include "hind.renderConfiguration" .) }}{{ end -}}
{{- .Configuration -}}
{{- end -}}

{{- define "hind.renderConfiguration" -}}
{{- $data := dict "start.sh" (.Files.Get "files/start.sh") "etc.artemis-roles.properties" (include "hind.roles" .) -}}
{{- range $path, $_ := .Files.Glob "files/etc/*" }}{{ $_ := set $data (print "etc." (base $path)) ($.Files.Get $path) }}{{ end -}}
{{- $pods := include "hind.pods" . | fromJsonArray -}}
{{- range $index, $pod := $pods -}}
{{- $_ := set $data (printf "pod.%s.xml" $pod) (include "hind.brokerXml" (dict "root" $ "pods" $pods "index" $index)) -}}
{{- $prefix := printf "broker-%d." (div $index (ternary 2 1 $.Values.replicated)) -}}
{{- range splitList "\n" ($.Values.broker.properties | default "") }}{{ if hasPrefix $prefix . -}}
{{- $key := printf "pod.%s.properties" $pod -}}
{{- $_ := set $data $key (print (get $data $key) "\n" (trimPrefix $prefix .)) -}}
{{- end }}{{ end -}}
{{- end -}}
{{- range include "hind.podsWithLostClaims" . | fromJsonArray -}}
{{- $_ := set $data (print "await-peer." .) (printf "%s/%d" (include "hind.domain" $) (int $.Values.ports.core)) -}}
{{- end -}}
{{- with .Values.broker.properties }}{{ $_ := set $data "etc.broker.properties" (regexReplaceAll "(?m)^broker-[0-9]+[.].*" . "") }}{{ end -}}
{{- range $name, $text := .Values.broker.files }}{{ $_ := set $data (print "etc." $name) $text }}{{ end -}}
{{- toYaml $data -}}
{{- end -}}
