<!-- SPDX-License-Identifier: Apache-2.0 -->
<!-- What a node of the cluster adds to broker.xml. -->
<connectors>
   <connector name="self">tcp://127.0.0.1:@PORT@</connector>
   <connector name="peer">tcp://127.0.0.1:@PEER_PORT@</connector>
</connectors>
<cluster-user>cluster</cluster-user>
<cluster-password>golden</cluster-password>
<cluster-connections>
   <cluster-connection name="c">
      <connector-ref>self</connector-ref>
      <message-load-balancing>ON_DEMAND</message-load-balancing>
      <max-hops>1</max-hops>
      <static-connectors>
         <connector-ref>peer</connector-ref>
      </static-connectors>
   </cluster-connection>
</cluster-connections>
