// Package batch decides what the command and scenarios.Test must do alike when they run several scenarios: which scenarios the user has
// named ([Select]), when one that has passed is run again with further seeds ([Reseed]), and how the outcomes are counted ([Counts]).
package batch
