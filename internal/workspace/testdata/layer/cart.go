package cart

const source = "corrected"
