<?xml version="1.0" encoding="UTF-8"?>
<configuration xmlns="urn:activemq" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
               xsi:schemaLocation="urn:activemq /schema/artemis-configuration.xsd">
   <core xmlns="urn:activemq:core">
      <addresses>
         <address name="orders">
            <anycast>
               <queue name="orders" max-consumers="5" enabled="true">
                  <filter string="region = 'north' AND weight > 10"/>
                  <durable>true</durable>
                  <user>alice</user>
               </queue>
               <queue name="orders.low" max-consumers="-1"/>
            </anycast>
         </address>
         <address name="news">
            <multicast>
               <queue name="archive">
                  <durable>false</durable>
               </queue>
            </multicast>
         </address>
         <address name="both"><anycast/><multicast/></address>
      </addresses>
      <security-settings>
         
         <security-setting match="#">
            <permission type="send" roles="amq,guest"/>
            <permission type="consume" roles="amq"/>
         </security-setting>
         <security-setting match="orders">
            <permission type="send" roles="ops"/>
            <permission type="browse" roles="ops"/>
            <permission type="createTempQueue" roles="ops"/>
         </security-setting>
      </security-settings>
      <name>wide</name>
      <persistence-enabled>true</persistence-enabled>
      <security-enabled>true</security-enabled>
      <security-invalidation-interval>20000</security-invalidation-interval>
      <authentication-cache-size>50</authentication-cache-size>
      <authorization-cache-size>60</authorization-cache-size>
      <populate-validated-user>true</populate-validated-user>
      <graceful-shutdown-enabled>true</graceful-shutdown-enabled>
      <graceful-shutdown-timeout>15000</graceful-shutdown-timeout>
      <max-redelivery-records>-1</max-redelivery-records>
      <persist-delivery-count-before-delivery>true</persist-delivery-count-before-delivery>
      <id-cache-size>3000</id-cache-size>
      <persist-id-cache>false</persist-id-cache>
      <management-address>mgmt</management-address>
      <management-notification-address>notes</management-notification-address>
      <literal-match-markers>()</literal-match-markers>
      <bindings-directory>b</bindings-directory>
      <journal-directory>j</journal-directory>
      <large-messages-directory>l</large-messages-directory>
      <paging-directory>p</paging-directory>
      <create-bindings-dir>true</create-bindings-dir>
      <create-journal-dir>false</create-journal-dir>
      <journal-type>MAPPED</journal-type>
      <journal-datasync>true</journal-datasync>
      <journal-sync-transactional>true</journal-sync-transactional>
      <journal-sync-non-transactional>false</journal-sync-non-transactional>
      <large-message-sync>true</large-message-sync>
      <journal-file-size>2M</journal-file-size>
      <journal-min-files>3</journal-min-files>
      <journal-pool-files>-1</journal-pool-files>
      <journal-buffer-size>600KiB</journal-buffer-size>
      <journal-buffer-timeout>250000</journal-buffer-timeout>
      <journal-compact-percentage>40</journal-compact-percentage>
      <journal-compact-min-files>0</journal-compact-min-files>
      <max-disk-usage>80</max-disk-usage>
      <min-disk-free>1G</min-disk-free>
      <disk-scan-period>2000</disk-scan-period>
      <global-max-size>100M</global-max-size>
      <global-max-messages>5000</global-max-messages>
      <message-expiry-scan-period>-1</message-expiry-scan-period>
      <address-queue-scan-period>1000</address-queue-scan-period>
      <transaction-timeout>60000</transaction-timeout>
      <transaction-timeout-scan-period>500</transaction-timeout-scan-period>
      <connection-ttl-override>30000</connection-ttl-override>
      <connection-ttl-check-interval>1500</connection-ttl-check-interval>
      <critical-analyzer>false</critical-analyzer>
      <critical-analyzer-timeout>9000</critical-analyzer-timeout>
      <critical-analyzer-check-period>4500</critical-analyzer-check-period>
      <critical-analyzer-policy>SHUTDOWN</critical-analyzer-policy>
      <store><file-store/></store>
      <ha-policy><replication><primary><group-name>g</group-name><check-for-active-server>true</check-for-active-server><vote-on-replication-failure>true</vote-on-replication-failure><quorum-size>3</quorum-size><vote-retries>4</vote-retries><vote-retry-wait>5</vote-retry-wait><quorum-vote-wait>6</quorum-vote-wait><retry-replication-wait>7</retry-replication-wait><initial-replication-sync-timeout>888</initial-replication-sync-timeout><max-saved-replicated-journals-size>9</max-saved-replicated-journals-size></primary></replication></ha-policy>
<connectors><connector name="me">tcp://localhost:64616?sslEnabled=false</connector><connector name="other">tcp://localhost:64617</connector></connectors>
<cluster-user>cu</cluster-user><cluster-password>cp</cluster-password>
<broadcast-groups><broadcast-group name="bg"><group-address>231.7.7.7</group-address><group-port>9876</group-port><broadcast-period>5000</broadcast-period><connector-ref>me</connector-ref></broadcast-group></broadcast-groups>
<discovery-groups><discovery-group name="dg"><group-address>231.7.7.7</group-address><group-port>9876</group-port><refresh-timeout>10000</refresh-timeout></discovery-group></discovery-groups>
<cluster-connections><cluster-connection name="cc"><connector-ref>me</connector-ref><retry-interval>500</retry-interval><max-hops>1</max-hops><message-load-balancing>ON_DEMAND</message-load-balancing><static-connectors><connector-ref>other</connector-ref></static-connectors></cluster-connection><cluster-connection name="cd"><connector-ref>me</connector-ref><discovery-group-ref discovery-group-name="dg"/></cluster-connection></cluster-connections>
<diverts><divert name="dv"><routing-name>rn</routing-name><address>orders</address><forwarding-address>news</forwarding-address><filter string="a=1"/><exclusive>true</exclusive><routing-type>PASS</routing-type><transformer><class-name>org.apache.activemq.artemis.core.server.transformer.AddHeadersTransformer</class-name><property key="h" value="v"/></transformer></divert></diverts>
<resource-limit-settings><resource-limit-setting match="bob"><max-queues>4</max-queues></resource-limit-setting></resource-limit-settings>
<network-check-list>127.0.0.1</network-check-list><network-check-ping-command>ping -c 1 -w %d %s</network-check-ping-command><network-check-ping6-command>ping6 -c 1 %2$s</network-check-ping6-command><network-check-period>1000</network-check-period><network-check-timeout>500</network-check-timeout><network-check-NIC>lo</network-check-NIC>
<broker-plugins><broker-plugin class-name="org.apache.activemq.artemis.core.server.plugin.impl.LoggingActiveMQServerPlugin"><property key="LOG_ALL_EVENTS" value="true"/></broker-plugin></broker-plugins>

      <acceptors>
         <acceptor name="all">tcp://localhost:64616?protocols=STOMP,AMQP;connectionsAllowed=100;handshake-timeout=5;tcpNoDelay=false;tcpSendBufferSize=4096;tcpReceiveBufferSize=-1;connectionTtl=20000</acceptor>
         <acceptor name="stomp">tcp://0.0.0.0:64613?protocols=STOMP&amp;anycastPrefix=queue.,jms.queue.&amp;multicastPrefix=topic.&amp;stompConsumerWindowSize=2048&amp;heartBeatToConnectionTtlModifier=1.5&amp;backlog=7&amp;autoStart=False</acceptor>
      </acceptors>
      <address-settings>
         <address-setting match="#">
            <dead-letter-address>DLQ</dead-letter-address>
            <expiry-address/>
            <max-delivery-attempts>-1</max-delivery-attempts>
            <redelivery-delay>100</redelivery-delay>
            <redelivery-delay-multiplier>1.5</redelivery-delay-multiplier>
            <redelivery-collision-avoidance-factor>0.15</redelivery-collision-avoidance-factor>
            <auto-delete-queues-message-count>-1</auto-delete-queues-message-count>
            <id-cache-size>9</id-cache-size>
            <address-full-policy>BLOCK</address-full-policy>
            <max-size-bytes>67108864</max-size-bytes>
            <max-size-messages>700</max-size-messages>
            <max-size-bytes-reject-threshold>83886080</max-size-bytes-reject-threshold>
            <page-size-bytes>1048576</page-size-bytes>
            <max-read-page-bytes>3145728</max-read-page-bytes>
            <max-read-page-messages>900</max-read-page-messages>
            <prefetch-page-bytes>2097152</prefetch-page-bytes>
            <prefetch-page-messages>800</prefetch-page-messages>
            <page-limit-bytes>31457280</page-limit-bytes>
            <page-limit-messages>40000</page-limit-messages>
            <page-full-policy>DROP</page-full-policy>
            
         </address-setting>
         <address-setting match="(orders.*)">
            <auto-create-dead-letter-resources>true</auto-create-dead-letter-resources>
            <dead-letter-queue-prefix>D.</dead-letter-queue-prefix>
            <dead-letter-queue-suffix>.Q</dead-letter-queue-suffix>
            <auto-create-expiry-resources>true</auto-create-expiry-resources>
            <expiry-queue-prefix>E.</expiry-queue-prefix>
            <expiry-queue-suffix>.X</expiry-queue-suffix>
            <expiry-delay>10</expiry-delay>
            <min-expiry-delay>5</min-expiry-delay>
            <max-expiry-delay>50</max-expiry-delay>
            <no-expiry>false</no-expiry>
            <max-redelivery-delay>1000</max-redelivery-delay>
            <send-to-dla-on-no-route>true</send-to-dla-on-no-route>
            <auto-create-queues>false</auto-create-queues>
            <auto-delete-queues>false</auto-delete-queues>
            <auto-delete-queues-delay>1000</auto-delete-queues-delay>
            <auto-delete-queues-skip-usage-check>true</auto-delete-queues-skip-usage-check>
            <auto-create-addresses>false</auto-create-addresses>
            <auto-delete-addresses>false</auto-delete-addresses>
            <auto-delete-addresses-delay>2000</auto-delete-addresses-delay>
            <auto-delete-addresses-skip-usage-check>true</auto-delete-addresses-skip-usage-check>
            <default-purge-on-no-consumers>true</default-purge-on-no-consumers>
            <default-max-consumers>4</default-max-consumers>
            <default-queue-routing-type>ANYCAST</default-queue-routing-type>
            <default-address-routing-type>ANYCAST</default-address-routing-type>
         </address-setting>
      </address-settings>
   </core>
</configuration>
