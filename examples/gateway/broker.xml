<?xml version="1.0"?>
<configuration xmlns="urn:activemq">
   <core xmlns="urn:activemq:core">
      <name>gateway</name>

      <acceptors>
         <acceptor name="devices">tcp://127.0.0.1:8883?protocols=MQTT;sslEnabled=true;keyStorePath=keys.pem;needClientAuth=true;trustStorePath=authority.pem;securityDomain=devices</acceptor>
         <acceptor name="services">tcp://127.0.0.1:61617?protocols=CORE;sslEnabled=true;keyStorePath=keys.pem</acceptor>
         <acceptor name="browsers">tcp://127.0.0.1:61614?protocols=STOMP;sslEnabled=true;keyStorePath=keys.pem</acceptor>
      </acceptors>

      <addresses>
         <address name="readings">
            <anycast>
               <queue name="readings"/>
            </anycast>
         </address>
         <address name="DLQ">
            <anycast>
               <queue name="DLQ"/>
            </anycast>
         </address>
      </addresses>
      <address-settings>
         <address-setting match="#">
            <dead-letter-address>DLQ</dead-letter-address>
         </address-setting>
      </address-settings>
      <diverts>
         <divert name="to-service">
            <address>devices.#</address>
            <forwarding-address>readings</forwarding-address>
            <routing-type>ANYCAST</routing-type>
         </divert>
      </diverts>

      <allowed-client-ids>{user}</allowed-client-ids>
      <ownership-policy>strict</ownership-policy>
      <temporary-queues-private>true</temporary-queues-private>
      <populate-validated-user>true</populate-validated-user>

      <security-settings>
         <security-setting match="devices.{user}.#">
            <permission type="createAddress" roles="device"/>
            <permission type="send" roles="device"/>
         </security-setting>
         <security-setting match="devices.#">
            <permission type="createAddress" roles="viewer"/>
            <permission type="createNonDurableQueue" roles="viewer"/>
            <permission type="consume" roles="viewer"/>
         </security-setting>
         <security-setting match="readings">
            <permission type="consume" roles="service"/>
         </security-setting>
         <!-- For the administrator's commands, such as `hind why`. -->
         <security-setting match="activemq.management.#">
            <permission type="createAddress" roles="amq"/>
            <permission type="createNonDurableQueue" roles="amq"/>
            <permission type="consume" roles="amq"/>
            <permission type="send" roles="amq"/>
            <permission type="manage" roles="amq"/>
         </security-setting>
      </security-settings>
   </core>
</configuration>
