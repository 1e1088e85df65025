<?xml version="1.0" encoding="UTF-8" standalone="yes"?>
<!-- Written by `create`: which security domain of login.config judges logins, and where broker.xml is. -->
<broker xmlns="http://activemq.apache.org/schema">

@{security}

   <server configuration="@{configuration}"/>

@{web}
</broker>
