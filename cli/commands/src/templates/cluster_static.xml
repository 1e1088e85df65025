      <cluster-user>@{user}</cluster-user>

      <cluster-password>@{password}</cluster-password>

      <cluster-connections>
         <cluster-connection name="my-cluster">
            <connector-ref>artemis</connector-ref>
            <message-load-balancing>@{balancing}</message-load-balancing>
            <max-hops>@{hops}</max-hops>
            <static-connectors>
@{nodes}
            </static-connectors>
         </cluster-connection>
      </cluster-connections>

