import { StateFile } from '../../base/store-file.ts'

/** Part of the log whose messages are lost. */
export interface DamagedPlace {
  readonly from: number
  readonly end: number
}

export const SETTLED_DAMAGE_FILE = new StateFile<readonly DamagedPlace[]>('ternmq/settled-damage', {
  about: 'damaged parts of the log that are no longer reported after `ternmq store rebuild`',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  mayBeDeleted: true,
  backup: 'leftOut',
  removedBy: 'logReset',
  codec: {
    encode: (places) => Buffer.from(places.map(({ from, end }) => `${from} ${end}`).join('\n')),
    decode: (content) => content.toString().split('\n').map(placeOf),
  },
})

function placeOf(line: string): DamagedPlace {
  const [from = 0, end = 0] = line.split(' ').map(Number)
  return { from, end }
}
