import type { Disk } from '../../base/host.ts'
import { type Assignment, readAssignment } from '../../protocol/catalogue/machines.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { MACHINE_FILE } from '../config/server-files.ts'

/** A broker on this machine. Its `peers` are the latest Raft peers that the machine has seen. */
export interface MachineMember extends Assignment {
  /** The store's subfolder, such as `shard-1` or `shard-1/replica-0`. Empty for the supervisor's own broker. */
  readonly folder: string
  /** The number that this broker adds to each protocol's base port. Without `isSpanning`, only the first group does. */
  readonly rank: number
}

/** The saved state that lets a machine start its brokers while the catalogue is unreachable. */
export interface MachineState {
  readonly name: string
  /** The prefix of the broker names that `--shards` creates. */
  readonly brokerName: string
  readonly members: readonly MachineMember[]
  /** Removed brokers whose folders have not been moved to `removed/` yet. */
  readonly leaving: readonly MachineMember[]
  /** The folders of all removed brokers. None is reused, because backups identify stores by folder. */
  readonly formerFolders: readonly string[]
  /** Whether the catalogue has added or removed a broker here. Until then, the command line decides which ones run. */
  readonly isManaged: boolean
  /** Whether the store was empty at the machine's first start. */
  readonly wasBlank: boolean
  /** Whether the brokers of all groups open their own protocol ports. In older setups, only the first group does. */
  readonly isSpanning: boolean
  /** The highest `--replicas` value used so far; 0 if it was never given. */
  readonly replicas: number
  /** The `dLegerPeers` setting at the last start; `givenAddress` is this machine's entry in it. Both can be empty. */
  readonly givenPeers: string
  readonly givenAddress: string
  /** The name of the keeper group, which creates the catalogue that brokers with empty stores join. Can be empty. */
  readonly keeper: string
  /** The last applied revision of this machine's catalogue entry, with the keys of the brokers it listed. */
  readonly seen: { readonly clusterId: string; readonly revision: number; readonly keys: readonly string[] }
  /** The broker groups that the cluster has or had. The command line never creates them again. */
  readonly knownGroups: readonly string[]
}

/** Returns the unique key of a broker assigned to a machine, which also identifies its store. */
export function memberKeyOf({ group, name, serial }: Assignment): string {
  return `${group}/${name}/${serial}`
}

/** Whether a broker runs in the supervisor's process rather than in a child process. */
export function isInProcess({ folder }: MachineMember): boolean {
  return folder === ''
}

/** @throws MqError storeUnreadable, badBody */
export function readMachineState(disk: Disk, rootDir: string): MachineState | undefined {
  const content = MACHINE_FILE.in(disk, rootDir).read()
  if (!content) return undefined
  const fields = JsonFields.ofBody(Buffer.from(JSON.stringify(content)), MACHINE_FILE.pathIn(rootDir))
  const seen = fields.object('seen')
  return {
    name: fields.text('name'),
    brokerName: fields.text('brokerName'),
    members: fields.objects('members', readMember),
    leaving: fields.objects('leaving', readMember),
    formerFolders: fields.texts('formerFolders'),
    isManaged: fields.flag('isManaged'),
    wasBlank: fields.flag('wasBlank'),
    isSpanning: fields.flag('isSpanning', false),
    replicas: fields.int32('replicas'),
    givenPeers: fields.text('givenPeers'),
    givenAddress: fields.text('givenAddress'),
    keeper: fields.text('keeper'),
    seen: { clusterId: seen.text('clusterId'), revision: seen.integer('revision'), keys: seen.texts('keys') },
    knownGroups: fields.texts('knownGroups'),
  }
}

/** @throws the disk's error */
export function saveMachineState(disk: Disk, rootDir: string, state: MachineState): void {
  disk.mkdirSync(`${rootDir}/ternmq`)
  disk.syncDirSync(rootDir)
  MACHINE_FILE.in(disk, rootDir).replaceSync(state)
}

function readMember(fields: JsonFields): MachineMember {
  return { ...readAssignment(fields), folder: fields.text('folder'), rank: fields.int32('rank') }
}
