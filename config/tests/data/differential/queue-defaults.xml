<?xml version="1.0" encoding="UTF-8"?>
<configuration xmlns="urn:activemq" xmlns:xi="http://www.w3.org/2001/XInclude">
  <core xmlns="urn:activemq:core">
    <id-cache-size>3000</id-cache-size>
    <address-settings>
      <address-setting match="#">
        <auto-create-queues>true</auto-create-queues>
        <auto-delete-queues>true</auto-delete-queues>
        <auto-delete-created-queues>true</auto-delete-created-queues>
        <auto-delete-queues-delay>1000</auto-delete-queues-delay>
        <auto-delete-queues-message-count>3</auto-delete-queues-message-count>
        <auto-delete-queues-skip-usage-check>true</auto-delete-queues-skip-usage-check>
        <config-delete-queues>FORCE</config-delete-queues>
        <auto-create-addresses>true</auto-create-addresses>
        <auto-delete-addresses>true</auto-delete-addresses>
        <auto-delete-addresses-delay>2000</auto-delete-addresses-delay>
        <config-delete-addresses>FORCE</config-delete-addresses>
        <auto-create-jms-queues>true</auto-create-jms-queues>
      </address-setting>
      <address-setting match="orders">
        <last-value-queue>false</last-value-queue>
        <default-last-value-queue>true</default-last-value-queue>
        <default-last-value-key>key</default-last-value-key>
        <default-non-destructive>true</default-non-destructive>
        <default-exclusive-queue>true</default-exclusive-queue>
        <default-group-rebalance>true</default-group-rebalance>
        <default-group-buckets>16</default-group-buckets>
        <default-group-first-key>first</default-group-first-key>
        <default-consumers-before-dispatch>2</default-consumers-before-dispatch>
        <default-delay-before-dispatch>300</default-delay-before-dispatch>
        <default-purge-on-no-consumers>true</default-purge-on-no-consumers>
        <default-max-consumers>4</default-max-consumers>
        <default-queue-routing-type>ANYCAST</default-queue-routing-type>
        <default-address-routing-type>ANYCAST</default-address-routing-type>
        <default-consumer-window-size>4096</default-consumer-window-size>
        <default-ring-size>9</default-ring-size>
      </address-setting>
      <address-setting match="*.audit">
        <management-browse-page-size>50</management-browse-page-size>
        <management-message-attribute-size-limit>64</management-message-attribute-size-limit>
        <message-counter-history-day-limit>10</message-counter-history-day-limit>
        <redistribution-delay>20</redistribution-delay>
        <retroactive-message-count>5</retroactive-message-count>
        <enable-metrics>true</enable-metrics>
        <enable-ingress-timestamp>true</enable-ingress-timestamp>
        <id-cache-size>900</id-cache-size>
        <initial-queue-buffer-size>64</initial-queue-buffer-size>
      </address-setting>
    </address-settings>
  </core>
</configuration>
