<?xml version="1.0" encoding="UTF-8"?>
<configuration xmlns="urn:activemq" xmlns:xi="http://www.w3.org/2001/XInclude">
  <core xmlns="urn:activemq:core">
    <connectors>
      <connector name="own">tcp://localhost:61616</connector>
      <connector name="other">tcp://localhost:61617</connector>
    </connectors>
    <cluster-user>member</cluster-user>
    <cluster-password>secret</cluster-password>
    <ha-policy>
      <replication>
        <backup>
          <group-name>east</group-name>
          <allow-failback>true</allow-failback>
          <max-saved-replicated-journals-size>3</max-saved-replicated-journals-size>
          <initial-replication-sync-timeout>9000</initial-replication-sync-timeout>
          <quorum-size>2</quorum-size>
          <vote-retries>5</vote-retries>
          <vote-retry-wait>700</vote-retry-wait>
          <quorum-vote-wait>9</quorum-vote-wait>
          <failback-delay>500</failback-delay>
        </backup>
      </replication>
    </ha-policy>
    <cluster-connections>
      <cluster-connection name="pair">
        <connector-ref>own</connector-ref>
        <static-connectors allow-direct-connections-only="true">
          <connector-ref>other</connector-ref>
        </static-connectors>
      </cluster-connection>
    </cluster-connections>
  </core>
</configuration>
