// SPDX-License-Identifier: Apache-2.0

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import java.util.Map;

import org.apache.activemq.artemis.lockmanager.DistributedLockManager;
import org.apache.activemq.artemis.lockmanager.file.FileBasedLockManager;
import org.apache.activemq.artemis.lockmanager.zookeeper.CuratorDistributedLockManager;
import org.apache.curator.framework.CuratorFramework;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Id;

/** Artemis's lock managers, driven by lines of `command argument`. Arguments: the connect string and the lock folder. */
public class ArtemisLock {
   public static void main(String[] arguments) throws Exception {
      var zookeeper = new CuratorDistributedLockManager(Map.of("connect-string", arguments[0]));
      DistributedLockManager files = new FileBasedLockManager(Map.of("locks-folder", arguments[1]));
      zookeeper.start();
      files.start();
      CuratorFramework curator = zookeeper.getCurator();
      var input = new BufferedReader(new InputStreamReader(System.in));
      for (String line; (line = input.readLine()) != null; ) {
         String command = line.split(" ")[0], name = line.split(" ")[1];
         DistributedLockManager manager = command.endsWith("-file") ? files : zookeeper;
         boolean result = true;
         switch (command) {
            case "lock", "lock-file" -> result = manager.getDistributedLock(name).tryLock();
            case "unlock", "unlock-file" -> manager.getDistributedLock(name).unlock();
            case "exists" -> result = curator.checkExists().forPath(name) != null;
            case "create" -> curator.create().forPath(name);
            case "delete" -> curator.delete().deletingChildrenIfNeeded().forPath(name);
            case "protect" -> curator.create().withACL(List.of(new ACL(ZooDefs.Perms.ALL, new Id("digest", "owner:x")))).forPath(name);
            default -> throw new IllegalArgumentException(line);
         }
         System.out.println("result " + result);
      }
   }
}
