<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: Apache-2.0 -->
<broker xmlns="http://activemq.apache.org/schema">
   <jaas-security domain="activemq"/>
   <server configuration="file:/var/lib/artemis-instance/etc/broker.xml"/>
   <web path="web" rootRedirectLocation="console">
      <binding name="artemis" uri="http://0.0.0.0:8161">
         <app name="console" url="console" war="console.war"/>
      </binding>
   </web>
</broker>
