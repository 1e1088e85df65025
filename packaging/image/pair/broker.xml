<?xml version="1.0"?>
<!-- SPDX-License-Identifier: Apache-2.0 -->
<!-- Both brokers of compose.yaml, which sets the variables. -->
<configuration xmlns="urn:activemq">
   <core xmlns="urn:activemq:core">
      <name>${PAIR_ROLE}</name>
      <connectors>
         <connector name="self">tcp://${PAIR_ROLE}:61616</connector>
         <connector name="peer">tcp://${PAIR_PEER}:61616</connector>
         <connector name="witness">tcp://witness:7000</connector>
      </connectors>
      <acceptors>
         <acceptor name="artemis">tcp://0.0.0.0:61616?whilePassive=closed</acceptor>
      </acceptors>
      <cluster-user>pair</cluster-user>
      <cluster-password><![CDATA[${CLUSTER_PASSWORD}]]></cluster-password>
      <cluster-connections>
         <cluster-connection name="pair">
            <connector-ref>self</connector-ref>
            <static-connectors><connector-ref>peer</connector-ref></static-connectors>
         </cluster-connection>
      </cluster-connections>
      <ha-policy>
         <replication>
            <${PAIR_ROLE}><witness>witness</witness></${PAIR_ROLE}>
         </replication>
      </ha-policy>
      <security-settings>
         <security-setting match="#">
            <permission type="createAddress" roles="amq"/>
            <permission type="deleteAddress" roles="amq"/>
            <permission type="createDurableQueue" roles="amq"/>
            <permission type="deleteDurableQueue" roles="amq"/>
            <permission type="createNonDurableQueue" roles="amq"/>
            <permission type="deleteNonDurableQueue" roles="amq"/>
            <permission type="send" roles="amq"/>
            <permission type="consume" roles="amq"/>
            <permission type="browse" roles="amq"/>
            <permission type="manage" roles="amq"/>
         </security-setting>
      </security-settings>
      <address-settings>
         <address-setting match="#"><dead-letter-address>DLQ</dead-letter-address></address-setting>
      </address-settings>
      <addresses>
         <address name="DLQ"><anycast><queue name="DLQ"/></anycast></address>
      </addresses>
   </core>
</configuration>
