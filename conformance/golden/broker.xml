<?xml version='1.0'?>
<!-- SPDX-License-Identifier: Apache-2.0 -->
<!-- The configuration under which golden data is written and read. The script and the test replace the words in @ signs. -->
<configuration xmlns="urn:activemq">
   <core xmlns="urn:activemq:core">
      <name>golden</name>
      <paging-directory>data/paging</paging-directory>
      <bindings-directory>data/bindings</bindings-directory>
      <journal-directory>data/journal</journal-directory>
      <large-messages-directory>data/large-messages</large-messages-directory>
      <journal-file-size>8K</journal-file-size>
      <journal-min-files>2</journal-min-files>
      <!-- Without compaction, every record that was written stays in the journal. -->
      <journal-compact-min-files>0</journal-compact-min-files>
      <max-disk-usage>-1</max-disk-usage>
      <acceptors>
         <acceptor name="artemis">tcp://127.0.0.1:@PORT@?amqpMinLargeMessageSize=2048;stompMinLargeMessageSize=2048</acceptor>
      </acceptors>
      @PAIR@
      <security-settings>
         <security-setting match="#">
            <permission type="createNonDurableQueue" roles="amq"/>
            <permission type="deleteNonDurableQueue" roles="amq"/>
            <permission type="createDurableQueue" roles="amq"/>
            <permission type="deleteDurableQueue" roles="amq"/>
            <permission type="createAddress" roles="amq"/>
            <permission type="deleteAddress" roles="amq"/>
            <permission type="consume" roles="amq"/>
            <permission type="browse" roles="amq"/>
            <permission type="send" roles="amq"/>
            <permission type="manage" roles="amq"/>
         </security-setting>
      </security-settings>
      <address-settings>
         <address-setting match="#">
            <auto-delete-queues>false</auto-delete-queues>
            <auto-delete-addresses>false</auto-delete-addresses>
         </address-setting>
         <address-setting match="paged.#">
            <address-full-policy>PAGE</address-full-policy>
            <max-size-messages>2</max-size-messages>
            <page-size-bytes>1024</page-size-bytes>
            <max-read-page-bytes>1M</max-read-page-bytes>
         </address-setting>
         <address-setting match="delayed">
            <!-- A hundred years. -->
            <redelivery-delay>3155760000000</redelivery-delay>
         </address-setting>
      </address-settings>
   </core>
</configuration>
