<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: Apache-2.0 -->
<management-context xmlns="http://activemq.apache.org/schema">
   <authorisation>
      <default-access>
         <access method="list*" roles="amq"/>
         <access method="get*" roles="amq"/>
         <access method="is*" roles="amq"/>
      </default-access>
      <role-access>
         <match domain="org.apache.activemq.artemis">
            <access method="*" roles="amq"/>
         </match>
      </role-access>
   </authorisation>
</management-context>
