         <!-- For HornetQ's clients: its Core protocol and STOMP. -->
         <acceptor name="hornetq">tcp://@{address}?anycastPrefix=jms.queue.;multicastPrefix=jms.topic.;protocols=HORNETQ,STOMP;useEpoll=true@{while-passive}</acceptor>

