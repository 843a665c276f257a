package main

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/yaml"
	strict "sigs.k8s.io/yaml"
)

// The manifest of the nightly soak job must have only fields that Kubernetes knows. The test is in this module because the module already
// depends on Kubernetes' types.
func TestSoakJobManifestIsValid(t *testing.T) {
	text, err := os.ReadFile("../../deploy/soak-job.yaml")
	require.NoError(t, err)
	documents := yaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(text)))
	var claim core.PersistentVolumeClaim
	var nightly batch.CronJob
	for _, into := range []any{&claim, &nightly} {
		document, err := documents.Read()
		require.NoError(t, err)
		require.NoError(t, strict.UnmarshalStrict(document, into), "%s", document)
	}
	_, err = documents.Read()
	require.True(t, errors.Is(err, io.EOF))

	job := nightly.Spec.JobTemplate.Spec
	require.Equal(t, batch.IndexedCompletion, *job.CompletionMode)
	require.Equal(t, *job.Completions, *job.Parallelism)
	pod := job.Template.Spec
	require.Equal(t, core.RestartPolicyNever, pod.RestartPolicy, "backoffLimitPerIndex asks for it")
	require.Equal(t, claim.Name, pod.Volumes[0].PersistentVolumeClaim.ClaimName)
	require.Equal(t, pod.Volumes[0].Name, pod.Containers[0].VolumeMounts[0].Name)
}
