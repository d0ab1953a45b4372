import type { Disk } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import { KeyedTable } from '../metadata/keyed-table.ts'
import type { TableCodec } from '../metadata/table-codec.ts'

interface Point {
  readonly logEnd: number
  /** Wall clock time. It is stored as 0 if there is no point. */
  readonly beganMs: number
}

const KEY = 'point'

const codec: TableCodec<Point> = {
  encodeLine: (_, { beganMs, logEnd }, isDeleted) => (isDeleted ? '0 0' : `${logEnd} ${beganMs}`),
  decodeLine: (text) => {
    const [logEnd = 0, beganMs = 0] = text.split(' ').map(Number)
    return [KEY, beganMs === 0 ? undefined : { logEnd, beganMs }]
  },
  encodeFile: ([entry]) => ({ logEnd: 0, beganMs: 0, ...entry?.[1] }),
  decodeFile: (fields) => {
    const point = { logEnd: fields.integer('logEnd'), beganMs: fields.integer('beganMs') }
    return point.beganMs === 0 ? [] : [[KEY, point]]
  },
}

export const RESTORED_FILE = new StoreFile('ternmq/restored', {
  about: 'left by a restore until a broker accepts messages',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'leftOut',
})

/**
 * Where the log ended after the last restore, and when a broker began to add to it. Consumers can have read
 * further before the loss (`ReadersAhead`). Replicas copy this, as a new Raft group often changes its leader
 * at once.
 */
export class RestorePoint extends KeyedTable<Point> {
  constructor() {
    super({
      fileName: 'restorePoint.json',
      about: 'end of the log after the last restore',
      journalKind: 'r',
      syncsAtOnce: false,
      codec,
    })
  }

  /** Undefined if the store was never restored. */
  get point(): Point | undefined {
    return this.get(KEY)
  }

  /**
   * Called before the log gets new messages.
   * @returns whether it has none since the restore
   * @throws the disk's error
   */
  begin(disk: Disk, rootDir: string, { logEnd, nowMs }: { logEnd: number; nowMs: number }): boolean {
    const sign = RESTORED_FILE.pathIn(rootDir)
    const isFirst = disk.statSync(sign) !== undefined
    if (!isFirst && logEnd !== this.point?.logEnd) return false
    this.set(KEY, { logEnd, beganMs: nowMs })
    if (isFirst) disk.unlinkSync(sign)
    return true
  }
}
