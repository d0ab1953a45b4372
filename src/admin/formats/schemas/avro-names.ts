/**
 * Substitutes for the names of a schema. avsc compiles code from names, and refuses those that the specification
 * forbids. Registries have such names, for example Debezium's namespaces with a hyphen.
 */
export class AvroNames {
  readonly #substitutes = new Map<string, string>()
  readonly #names = new Map<unknown, string>()

  substitute(name: string): string {
    const substitute = this.#substitutes.get(name) ?? `_${this.#names.size}_`
    this.#substitutes.set(name, substitute)
    this.#names.set(substitute, name)
    return substitute
  }

  has(substitute: unknown): substitute is string {
    return this.#names.has(substitute)
  }

  /** Returns the Avro name that a generated name stands for. Built-in words such as `int` are returned unchanged. */
  originalName(substitute: string): string {
    return this.#names.get(substitute) ?? substitute
  }

  /** Replaces generated names in an avsc error message with the schema's own. Truncates it, as names can be long. */
  restore(message: string): string {
    return message.slice(0, 400).replace(/_\d+_/g, (each) => this.originalName(each))
  }
}
