import type { Disk } from '../../base/host.ts'
import { type Assignment, readAssignment } from '../../protocol/catalogue/machines.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { MACHINE_FILE } from '../config/server-files.ts'

/** A broker of this machine. Its `peers` are the latest that the machine has seen. */
export interface Member extends Assignment {
  /** Below `storePathRootDir`: `shard-1`, `replica-0` or `shard-1/replica-0`. Empty for the broker in the supervisor's process. */
  readonly folder: string
  /** Added to the consecutive ports. Only the first group has those, unless the machine is `isSpanning`. */
  readonly rank: number
}

/** What a machine needs to start without the catalogue. */
export interface MachineState {
  readonly name: string
  /** The beginning of the names of `--shards`. */
  readonly brokerName: string
  readonly members: readonly Member[]
  /** Members whose folders are not set aside yet. */
  readonly leaving: readonly Member[]
  /** The folders of all members that have left. Backups know stores by their folders, so none is used again. */
  readonly formerFolders: readonly string[]
  /** Whether the catalogue has added or removed a member. Until then, the command line decides which ones run. */
  readonly isManaged: boolean
  /** Whether the store was empty at the first start. */
  readonly wasBlank: boolean
  /** Whether all groups have the consecutive ports. Older installations may publish only those of the first. */
  readonly isSpanning: boolean
  /** The highest `--replicas` so far; 0 without it. */
  readonly replicas: number
  /** The setting `dLegerPeers` at the last start, and this machine's address in it. Both can be empty. */
  readonly givenPeers: string
  readonly givenAddress: string
  /** The group whose catalogue empty stores join, or which founds one. Can be empty. */
  readonly keeper: string
  /** The last version of this machine's entry that was followed, with `keyOf` each of its members. */
  readonly seen: { readonly clusterId: string; readonly revision: number; readonly keys: readonly string[] }
  /** The groups that the cluster has or had. The command line never begins them again. */
  readonly knownGroups: readonly string[]
}

/** Identifies an assignment, and with it a store. */
export function keyOf({ group, name, serial }: Assignment): string {
  return `${group}/${name}/${serial}`
}

/** Whether a member runs in the supervisor's process. */
export function isOwn({ folder }: Member): boolean {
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

function readMember(fields: JsonFields): Member {
  return { ...readAssignment(fields), folder: fields.text('folder'), rank: fields.int32('rank') }
}
