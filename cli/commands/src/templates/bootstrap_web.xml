   <web path="web" rootRedirectLocation="console">
       <binding name="artemis" uri="@{uri}"@{ssl}>
           <app name="console" url="console" war="console.war"/>
       </binding>
   </web>

