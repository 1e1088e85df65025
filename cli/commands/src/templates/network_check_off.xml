      <!-- To let the broker stop serving while none of these addresses answers (`create` with its ping option writes it):
      <network-check-NIC>theNicName</network-check-NIC>
      <network-check-URL-list>http://www.apache.org</network-check-URL-list>
      <network-check-period>10000</network-check-period>
      <network-check-timeout>1000</network-check-timeout>
      <network-check-list>10.0.0.1</network-check-list>
      <network-check-ping-command>ping -c 1 -t %d %s</network-check-ping-command>
      <network-check-ping6-command>ping6 -c 1 %2$s</network-check-ping6-command>
      -->

