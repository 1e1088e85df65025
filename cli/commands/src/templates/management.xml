<?xml version="1.0" encoding="UTF-8" standalone="yes"?>
<!-- Written by `create`: who may read and change what over the management interface. -->
<management-context xmlns="http://activemq.apache.org/schema">
   <!--<connector connector-port="1099"/>-->
   <authorisation>
      <allowlist>
         <entry domain="hawtio"/>
      </allowlist>
      <!-- What neither the allowlist nor role-access names: it may be read. -->
      <default-access>
         <access method="list*" roles="@{role}"/>
         <access method="get*" roles="@{role}"/>
         <access method="is*" roles="@{role}"/>
      </default-access>
      <role-access>
         <match domain="org.apache.activemq.artemis">
            <access method="list*" roles="@{role}"/>
            <access method="get*" roles="@{role}"/>
            <access method="is*" roles="@{role}"/>
            <access method="set*" roles="@{role}"/>
            <!-- needed to look into queues -->
            <access method="browse*" roles="@{role}"/>
            <access method="count*" roles="@{role}"/>
            <access method="*" roles="@{role}"/>
         </match>
      </role-access>
   </authorisation>
</management-context>
