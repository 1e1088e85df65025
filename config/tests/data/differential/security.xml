<?xml version="1.0" encoding="UTF-8"?>
<configuration xmlns="urn:activemq" xmlns:xi="http://www.w3.org/2001/XInclude">
  <core xmlns="urn:activemq:core">
    <security-settings>
      <security-setting match="#">
        <permission type="send" roles="amq,guest"/>
        <permission type="consume" roles="amq"/>
        <permission type="manage" roles="ops"/>
      </security-setting>
      <security-setting match="orders.*">
        <permission type="createTempQueue" roles="ops"/>
        <permission type="createDurableQueue" roles="clerks, auditors"/>
      </security-setting>
      <role-mapping from="cn=admins" to="ops, amq"/>
    </security-settings>
    <resource-limit-settings>
      <resource-limit-setting match="alice">
        <max-connections>5</max-connections>
        <max-queues>3</max-queues>
      </resource-limit-setting>
    </resource-limit-settings>
    <acceptors>
      <acceptor name="main">tcp://localhost:61616</acceptor>
      <acceptor name="stomp">tcp://localhost:61613</acceptor>
    </acceptors>
  </core>
</configuration>
