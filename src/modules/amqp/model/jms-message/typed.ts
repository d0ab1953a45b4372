/** A number that keeps its Java type. A `char` has its code. */
export class Sized {
  readonly type: 'byte' | 'short' | 'int' | 'float' | 'char'
  readonly value: number

  constructor(type: Sized['type'], value: number) {
    this.type = type
    this.value = value
  }
}

/** A property, or an item of a map or a stream. A number is a `double`, and a bigint a `long`. */
export type Typed = null | boolean | string | number | bigint | Sized | Buffer | readonly Typed[] | TypedMap

export type TypedMap = ReadonlyMap<string, Typed>
