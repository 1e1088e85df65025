      <!-- Measured by `create`: @{rate} durable writes per millisecond, so one takes @{timeout} nanoseconds. Hind gathers
           what arrives while a write is under way and waits no longer than this for more. -->
      <journal-buffer-timeout>@{timeout}</journal-buffer-timeout>

      <!-- The queue depth of ASYNCIO. -->
      <journal-max-io>@{max-io}</journal-max-io>

