<?xml version="1.0" encoding="UTF-8"?>
<configuration xmlns="urn:activemq" xmlns:xi="http://www.w3.org/2001/XInclude">
  <jms xmlns="urn:activemq:jms">
    <jmx-domain>domain</jmx-domain>
    <queue name="invoices">
      <selector string="total &gt; 0"/>
      <durable>false</durable>
    </queue>
    <topic name="alerts"/>
  </jms>
  <core xmlns="urn:activemq:core">
    <wildcard-addresses>
      <routing-enabled>true</routing-enabled>
      <delimiter>/</delimiter>
      <any-words>#</any-words>
      <single-word>+</single-word>
    </wildcard-addresses>
    <addresses>
      <address name="orders">
        <anycast>
          <queue name="orders" max-consumers="5" purge-on-no-consumers="true" enabled="true" exclusive="true">
            <filter string="region = 'north'"/>
            <durable>true</durable>
            <user>alice</user>
          </queue>
          <queue name="groups" group-rebalance="true" group-buckets="8" group-first-key="first" consumers-before-dispatch="2" delay-before-dispatch="300"/>
        </anycast>
      </address>
      <address name="prices">
        <multicast>
          <queue name="latest" last-value-key="symbol" non-destructive="true"/>
          <queue name="recent" ring-size="10">
            <durable>false</durable>
          </queue>
        </multicast>
      </address>
      <address name="both">
        <anycast/>
        <multicast/>
      </address>
    </addresses>
    <queues>
      <queue name="old" last-value="true">
        <address>legacy</address>
      </queue>
    </queues>
    <diverts>
      <divert name="copy">
        <routing-name>copies</routing-name>
        <address>orders</address>
        <forwarding-address>prices</forwarding-address>
        <filter string="weight &gt; 10"/>
        <exclusive>true</exclusive>
        <routing-type>MULTICAST</routing-type>
      </divert>
    </diverts>
  </core>
</configuration>
