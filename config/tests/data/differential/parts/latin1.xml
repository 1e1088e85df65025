<?xml version="1.0" encoding="ISO-8859-1"?>
<addresses xmlns="urn:activemq:core"><address name="grün"><anycast/></address></addresses>
