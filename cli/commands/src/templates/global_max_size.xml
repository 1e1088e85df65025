      <!-- The bytes of messages in memory from which the address-full-policy acts. -->
      <global-max-size>@{size}</global-max-size>

