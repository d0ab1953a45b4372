/** A row with the values of its field `display`, such as Kafka's names. The API accepts these names too. */
export function displayed<Row>(row: Row): Row {
  const { display } = row as { readonly display?: Partial<Row> }
  return display ? { ...row, ...display, asStored: row } : row
}

/** The reverse of `displayed`. */
export function asStored<Row>(row: Row): Row {
  return (row as { readonly asStored?: Row }).asStored ?? row
}
