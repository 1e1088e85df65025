<parts xmlns="urn:activemq:core"><addresses><address name="first"><anycast/></address></addresses><addresses><address name="second"><anycast/></address></addresses></parts>
