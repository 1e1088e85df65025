<addresses xmlns="urn:activemq:core" xmlns:xi="http://www.w3.org/2001/XInclude"><xi:include href="address.xml"/></addresses>
