      <ha-policy>
         <@{policy}>
@{role}
         </@{policy}>
      </ha-policy>

