<core xmlns="urn:activemq:core"><name>included</name></core>
