<!-- SPDX-License-Identifier: Apache-2.0 -->
<!-- What the broker "node" of release-0.3.0 adds to cluster.xml. -->
<broker-connections>
   <amqp-connection name="dr" uri="tcp://127.0.0.1:@TARGET_PORT@" user="a" password="a" retry-interval="100">
      <mirror address-filter="paged.mirrored"/>
   </amqp-connection>
</broker-connections>
<connection-routers>
   <connection-router name="cached">
      <cache>
         <persisted>true</persisted>
      </cache>
      <policy name="ROUND_ROBIN"/>
      <pool>
         <username>a</username>
         <password>a</password>
         <check-period>100</check-period>
         <quorum-size>2</quorum-size>
         <local-target-enabled>true</local-target-enabled>
         <static-connectors>
            <connector-ref>peer</connector-ref>
         </static-connectors>
      </pool>
   </connection-router>
</connection-routers>
