<?xml version="1.0" encoding="UTF-8"?>
<configuration xmlns="urn:activemq" xmlns:xi="http://www.w3.org/2001/XInclude">
  <core xmlns="urn:activemq:core">
    <address-settings>
      <address-setting match="#">
        <dead-letter-address>DLQ</dead-letter-address>
        <auto-create-dead-letter-resources>true</auto-create-dead-letter-resources>
        <dead-letter-queue-prefix>D.</dead-letter-queue-prefix>
        <dead-letter-queue-suffix>.Q</dead-letter-queue-suffix>
        <expiry-address>Expired</expiry-address>
        <auto-create-expiry-resources>true</auto-create-expiry-resources>
        <expiry-queue-prefix>E.</expiry-queue-prefix>
        <expiry-queue-suffix>.X</expiry-queue-suffix>
        <no-expiry>true</no-expiry>
        <expiry-delay>10</expiry-delay>
        <min-expiry-delay>5</min-expiry-delay>
        <max-expiry-delay>50</max-expiry-delay>
      </address-setting>
      <address-setting match="orders.#">
        <redelivery-delay>100</redelivery-delay>
        <redelivery-delay-multiplier>1.5</redelivery-delay-multiplier>
        <redelivery-collision-avoidance-factor>0.15</redelivery-collision-avoidance-factor>
        <max-redelivery-delay>1000</max-redelivery-delay>
        <max-delivery-attempts>3</max-delivery-attempts>
        <send-to-dla-on-no-route>true</send-to-dla-on-no-route>
        <slow-consumer-threshold>4</slow-consumer-threshold>
        <slow-consumer-threshold-measurement-unit>MESSAGES_PER_HOUR</slow-consumer-threshold-measurement-unit>
        <slow-consumer-policy>KILL</slow-consumer-policy>
        <slow-consumer-check-period>9</slow-consumer-check-period>
      </address-setting>
      <address-setting match="news.*">
        <address-full-policy>BLOCK</address-full-policy>
        <max-size-bytes>64M</max-size-bytes>
        <max-size-messages>700</max-size-messages>
        <max-size-bytes-reject-threshold>83886080</max-size-bytes-reject-threshold>
        <page-size-bytes>1M</page-size-bytes>
        <page-max-cache-size>3</page-max-cache-size>
        <max-read-page-bytes>3M</max-read-page-bytes>
        <max-read-page-messages>900</max-read-page-messages>
        <prefetch-page-bytes>2M</prefetch-page-bytes>
        <prefetch-page-messages>800</prefetch-page-messages>
        <page-limit-bytes>30M</page-limit-bytes>
        <page-limit-messages>40000</page-limit-messages>
        <page-full-policy>DROP</page-full-policy>
      </address-setting>
    </address-settings>
  </core>
</configuration>
