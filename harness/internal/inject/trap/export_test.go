package trap

var KeepBusy = (*Trap).keepBusy
