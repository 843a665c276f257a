package traps

var KeepBusy = (*Trap).keepBusy
