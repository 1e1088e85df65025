      <connectors>
         <!-- How the other nodes and their clients reach this one. -->
         <connector name="artemis">tcp://@{address}</connector>
@{nodes}
      </connectors>

