<id-cache-size>7</id-cache-size>
