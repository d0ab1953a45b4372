import { text } from '../base/setting.ts'
import { StateFile } from '../base/store-file.ts'

/** The valid broker names. @ is allowed because consumers can select brokers by the part before it. */
export const BROKER_NAME_RULE = {
  pattern: /^[%|@a-zA-Z0-9_.-]{1,127}$/,
  expected: '1 to 127 characters of a-z A-Z 0-9 % | _ . - @',
}

export const BROKER_NAME_FILE = new StateFile<string>('ternmq/broker-name', {
  about: 'name of the broker',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  codec: {
    encode: (name) => Buffer.from(`${name}\n`),
    decode: (content) =>
      text('', '', BROKER_NAME_RULE).parse('the name of the broker', content.toString().trim()),
  },
})
