<addresses xmlns="urn:activemq:core"><address name="${address:included}"><anycast><queue name="q"/></anycast></address></addresses>
