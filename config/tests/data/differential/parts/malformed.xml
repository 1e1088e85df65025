<id-cache-size xmlns="urn:activemq:core">7
