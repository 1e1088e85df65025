      <cluster-user>@{user}</cluster-user>

      <cluster-password>@{password}</cluster-password>

      <!-- Hind brokers prove the password to each other without sending it. Artemis, and Hind before 0.4.0, need the password
           itself. With "any" they get it even if only a broadcast names them, and so does whoever else broadcasts. -->
      <cluster-password-sent-to>configured</cluster-password-sent-to>

      <broadcast-groups>
         <broadcast-group name="bg-group1">
            <group-address>231.7.7.7</group-address>
            <group-port>9876</group-port>
            <broadcast-period>5000</broadcast-period>
            <connector-ref>artemis</connector-ref>
         </broadcast-group>
      </broadcast-groups>

      <discovery-groups>
         <discovery-group name="dg-group1">
            <group-address>231.7.7.7</group-address>
            <group-port>9876</group-port>
            <refresh-timeout>10000</refresh-timeout>
         </discovery-group>
      </discovery-groups>

      <cluster-connections>
         <cluster-connection name="my-cluster">
            <connector-ref>artemis</connector-ref>
            <message-load-balancing>@{balancing}</message-load-balancing>
            <max-hops>@{hops}</max-hops>
            <discovery-group-ref discovery-group-name="dg-group1"/>
         </cluster-connection>
      </cluster-connections>

