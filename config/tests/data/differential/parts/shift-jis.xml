<?xml version="1.0" encoding="Shift_JIS"?>
<addresses xmlns="urn:activemq:core"><address name="注文"><anycast/></address></addresses>
