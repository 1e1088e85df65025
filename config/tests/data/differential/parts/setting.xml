<id-cache-size xmlns="urn:activemq:core">7</id-cache-size>
