      <!-- The broker stops serving while none of the addresses below answers.

           To look at one network card only:
           <network-check-NIC>theNicName</network-check-NIC>
           To ask HTTP servers:
           <network-check-URL-list>http://www.apache.org</network-check-URL-list> -->

      <network-check-period>10000</network-check-period>
      <network-check-timeout>1000</network-check-timeout>

      <!-- Names or addresses, separated by commas without spaces. One that answers is enough; one that goes away for
           good may cost you the broker, so choose addresses that belong to the network itself. -->
      <network-check-list>@{ping}</network-check-list>

      <!-- how IPv4 addresses are pinged -->
      <network-check-ping-command>ping -c 1 -t %d %s</network-check-ping-command>

      <!-- how IPv6 addresses are pinged -->
      <network-check-ping6-command>ping6 -c 1 %2$s</network-check-ping6-command>

