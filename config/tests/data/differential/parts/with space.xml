<addresses xmlns="urn:activemq:core"><address name="spaced"><anycast/></address></addresses>
