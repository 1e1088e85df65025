<address xmlns="urn:activemq:core" name="nested"><multicast/></address>
