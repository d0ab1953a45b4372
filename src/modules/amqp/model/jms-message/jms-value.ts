/** A number that keeps its Java type. For a `char`, the value is its character code. */
export class JavaNumber {
  readonly type: 'byte' | 'short' | 'int' | 'float' | 'char'
  readonly value: number

  constructor(type: JavaNumber['type'], value: number) {
    this.type = type
    this.value = value
  }
}

/** A JMS property, or an item of a map or stream body. A number is a `double`, and a bigint is a `long`. */
export type JmsValue =
  | null
  | boolean
  | string
  | number
  | bigint
  | JavaNumber
  | Buffer
  | readonly JmsValue[]
  | JmsMap

export type JmsMap = ReadonlyMap<string, JmsValue>
