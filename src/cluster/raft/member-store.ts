import { MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { RaftFolder } from '../../replication/raft/log/raft-folder.ts'

/**
 * Refuses to run a Raft member's store outside its group, which would not learn of new messages.
 * @throws MqError badSetting
 */
export function refuseMemberStore(disk: Disk, rootDir: string): void {
  const folder = new RaftFolder(disk, rootDir)
  if (!folder.isUsed) return
  throw new MqError(
    'badSetting',
    `${rootDir} is the store of a member of a Raft group: set enableDLegerCommitLog, dLegerPeers and dLegerSelfId. ` +
      `To continue without the group, with the messages that this store has, stop all members and delete ${folder.dir}`,
  )
}
