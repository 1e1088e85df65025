<!-- SPDX-License-Identifier: Apache-2.0 -->
<!-- What a broker of the pair adds to broker.xml. -->
<connectors>
   <connector name="self">tcp://127.0.0.1:@PORT@</connector>
   <connector name="peer">tcp://127.0.0.1:@PEER_PORT@</connector>
</connectors>
<cluster-user>pair</cluster-user>
<cluster-password>golden</cluster-password>
<cluster-connections>
   <cluster-connection name="pair">
      <connector-ref>self</connector-ref>
      <static-connectors>
         <connector-ref>peer</connector-ref>
      </static-connectors>
   </cluster-connection>
</cluster-connections>
<ha-policy>
   <replication>
      <@ROLE@/>
   </replication>
</ha-policy>
