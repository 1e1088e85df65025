<xi:include xmlns:xi="http://www.w3.org/2001/XInclude" href="addresses.xml"/>
