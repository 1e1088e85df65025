      <!-- The bytes of messages in memory from which the address-full-policy acts. Where nothing is written it is half
           of the machine's memory, or of what a control group (a container) allows if that is less:
      <global-max-size>100Mb</global-max-size> -->

