<?xml version="1.0" encoding="UTF-8"?>
<configuration xmlns="urn:activemq" xmlns:xi="http://www.w3.org/2001/XInclude">
  <core xmlns="urn:activemq:core">
    <connectors>
      <connector name="own">tcp://localhost:61616</connector>
      <connector name="other">tcp://localhost:61617</connector>
    </connectors>
    <cluster-user>member</cluster-user>
    <cluster-password>secret</cluster-password>
    <broadcast-groups>
      <broadcast-group name="broadcast">
        <local-bind-port>5432</local-bind-port>
        <group-address>231.7.7.7</group-address>
        <group-port>9876</group-port>
        <broadcast-period>900</broadcast-period>
        <connector-ref>own</connector-ref>
      </broadcast-group>
    </broadcast-groups>
    <discovery-groups>
      <discovery-group name="discovery">
        <group-address>231.7.7.7</group-address>
        <group-port>9876</group-port>
        <refresh-timeout>8000</refresh-timeout>
      </discovery-group>
    </discovery-groups>
    <cluster-connections>
      <cluster-connection name="cluster">
        <connector-ref>own</connector-ref>
        <check-period>900</check-period>
        <connection-ttl>5000</connection-ttl>
        <min-large-message-size>50K</min-large-message-size>
        <call-timeout>7000</call-timeout>
        <retry-interval>400</retry-interval>
        <retry-interval-multiplier>1.5</retry-interval-multiplier>
        <max-retry-interval>3000</max-retry-interval>
        <initial-connect-attempts>4</initial-connect-attempts>
        <reconnect-attempts>6</reconnect-attempts>
        <use-duplicate-detection>true</use-duplicate-detection>
        <message-load-balancing>STRICT</message-load-balancing>
        <max-hops>2</max-hops>
        <confirmation-window-size>2M</confirmation-window-size>
        <producer-window-size>3M</producer-window-size>
        <call-failover-timeout>800</call-failover-timeout>
        <notification-interval>600</notification-interval>
        <notification-attempts>3</notification-attempts>
        <discovery-group-ref discovery-group-name="discovery"/>
      </cluster-connection>
    </cluster-connections>
  </core>
</configuration>
