<?xml version='1.0'?>
<!-- Written by `create`. Everything here may be changed; `hind check config` says whether it is understood. -->

<configuration xmlns="urn:activemq"
               xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
               xmlns:xi="http://www.w3.org/2001/XInclude"
               xsi:schemaLocation="urn:activemq /schema/artemis-configuration.xsd">

   <core xmlns="urn:activemq:core" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="urn:activemq:core ">

      <name>@{name}</name>

      <persistence-enabled>@{persistence-enabled}</persistence-enabled>

      <!-- How many redeliveries of one message are recorded durably; -1 records all of them. -->
      <max-redelivery-records>1</max-redelivery-records>

      <!-- NIO, ASYNCIO or MAPPED. Hind writes all three with the same system calls. -->
      <journal-type>@{journal-type}</journal-type>

      <!-- Whether the folder of an address's pages goes when the address stops paging. -->
      <purge-page-folders>@{purge-page-folders}</purge-page-folders>

      <paging-directory>@{data}/paging</paging-directory>

      <bindings-directory>@{data}/bindings</bindings-directory>

      <journal-directory>@{data}/journal</journal-directory>

      <large-messages-directory>@{data}/large-messages</large-messages-directory>

@{retention}
      <journal-datasync>@{journal-datasync}</journal-datasync>

      <journal-min-files>2</journal-min-files>

      <journal-pool-files>10</journal-pool-files>

      <journal-device-block-size>@{journal-device-block-size}</journal-device-block-size>

      <journal-file-size>10M</journal-file-size>

@{journal-tuning}
@{network-check}
@{connectors}
      <!-- How often, in milliseconds, the disk is looked at. -->
      <disk-scan-period>5000</disk-scan-period>

      <!-- From this percentage on producers wait until the disk has room again. -->
      <max-disk-usage>90</max-disk-usage>

      <!-- Watches for parts of the broker that stopped moving. -->
      <critical-analyzer>true</critical-analyzer>

      <critical-analyzer-timeout>120000</critical-analyzer-timeout>

      <critical-analyzer-check-period>60000</critical-analyzer-check-period>

      <critical-analyzer-policy>HALT</critical-analyzer-policy>

@{global-max-size}
      <!-- The number of messages in memory from which the address-full-policy acts; -1 is no limit. What is hit first,
           this or global-max-size, decides. -->
      <global-max-messages>@{global-max-messages}</global-max-messages>

      <acceptors>

         <!-- protocols: what this port speaks; the first bytes of a client tell which.
              amqpCredits: messages an AMQP producer may send ahead; they are topped up when amqpLowCredits are left.
              amqpDuplicateDetection: looks for duplicate ids in AMQP messages.
              amqpMinLargeMessageSize: from this many bytes on an AMQP message is kept in a file; -1 is never.
              anycastPrefix, multicastPrefix: prefixes of addresses by which older clients name the routing type.
              whilePassive: on the passive broker of a pair, the port is closed, or it listens and redirects clients. -->

         <!-- Every protocol. -->
         <acceptor name="artemis">tcp://@{artemis-address}?tcpSendBufferSize=1048576;tcpReceiveBufferSize=1048576;amqpMinLargeMessageSize=102400;protocols=CORE,AMQP,STOMP,HORNETQ,MQTT,OPENWIRE;useEpoll=true;amqpCredits=1000;amqpLowCredits=300;amqpDuplicateDetection=true;supportAdvisory=@{support-advisory};suppressInternalManagementObjects=@{suppress-internal}@{while-passive}</acceptor>

@{acceptors}
      </acceptors>

@{cluster}
@{ha-policy}
      <security-settings>
         <security-setting match="#">
            <permission type="createNonDurableQueue" roles="@{role}"/>
            <permission type="deleteNonDurableQueue" roles="@{role}"/>
            <permission type="createDurableQueue" roles="@{role}"/>
            <permission type="deleteDurableQueue" roles="@{role}"/>
            <permission type="createAddress" roles="@{role}"/>
            <permission type="deleteAddress" roles="@{role}"/>
            <permission type="consume" roles="@{role}"/>
            <permission type="browse" roles="@{role}"/>
            <permission type="send" roles="@{role}"/>
            <!-- for management messages, which commands of the shell send too -->
            <permission type="manage" roles="@{role}"/>
         </security-setting>
      </security-settings>

      <address-settings>
         <!-- Management must be able to create its own queues, whatever the others may do. -->
         <address-setting match="activemq.management.#">
            <dead-letter-address>DLQ</dead-letter-address>
            <expiry-address>ExpiryQueue</expiry-address>
            <redelivery-delay>0</redelivery-delay>
            <max-size-bytes>-1</max-size-bytes>
            <message-counter-history-day-limit>10</message-counter-history-day-limit>
            <address-full-policy>@{address-full-policy}</address-full-policy>
            <auto-create-queues>true</auto-create-queues>
            <auto-create-addresses>true</auto-create-addresses>
         </address-setting>
         <!-- All addresses that no longer match describes better. -->
         <address-setting match="#">
            <dead-letter-address>DLQ</dead-letter-address>
            <expiry-address>ExpiryQueue</expiry-address>
            <redelivery-delay>0</redelivery-delay>

            <message-counter-history-day-limit>10</message-counter-history-day-limit>
            <address-full-policy>@{address-full-policy}</address-full-policy>
            <auto-create-queues>@{auto-create}</auto-create-queues>
            <auto-create-addresses>@{auto-create}</auto-create-addresses>
            <auto-delete-queues>@{auto-delete}</auto-delete-queues>
            <auto-delete-addresses>@{auto-delete}</auto-delete-addresses>

            <!-- The size of one file of pages. -->
            <page-size-bytes>10M</page-size-bytes>

            <!-- From which size of this address its address-full-policy acts; with -1 only the global limits count. -->
            <max-size-bytes>-1</max-size-bytes>
            <max-size-messages>-1</max-size-messages>

            <!-- How much is read ahead from pages into memory. -->
            <max-read-page-messages>-1</max-read-page-messages>
            <max-read-page-bytes>20M</max-read-page-bytes>

            <!-- How much may be paged before producers are refused. -->
            <page-limit-bytes>-1</page-limit-bytes>
            <page-limit-messages>-1</page-limit-messages>
         </address-setting>
      </address-settings>

      <addresses>
         <address name="DLQ">
            <anycast>
               <queue name="DLQ" />
            </anycast>
         </address>
         <address name="ExpiryQueue">
            <anycast>
               <queue name="ExpiryQueue" />
            </anycast>
         </address>
@{addresses}
      </addresses>

      <!-- To log events of connections, sessions, consumers and messages:
      <broker-plugins>
         <broker-plugin class-name="org.apache.activemq.artemis.core.server.plugin.impl.LoggingActiveMQServerPlugin">
            <property key="LOG_ALL_EVENTS" value="true"/>
            <property key="LOG_CONNECTION_EVENTS" value="true"/>
            <property key="LOG_SESSION_EVENTS" value="true"/>
            <property key="LOG_CONSUMER_EVENTS" value="true"/>
            <property key="LOG_DELIVERING_EVENTS" value="true"/>
            <property key="LOG_SENDING_EVENTS" value="true"/>
            <property key="LOG_INTERNAL_EVENTS" value="true"/>
         </broker-plugin>
      </broker-plugins>
      -->

   </core>
</configuration>
