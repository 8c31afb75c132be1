package main

import (
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/kube"
)

// kubeController builds the controller that turns pod terminations and replica changes into engine commands.
func (s *session) kubeController(service *leader.Service) (*kube.Controller, error) {
	own, mode := s.Settings.Ballast, service.Engine.Mode
	client, refs, err := kube.FromSettings(own)
	if err != nil {
		return nil, err
	}
	if own.BallastKubeAutoDrain && mode != engine.Govern {
		s.Logger.Warn("automatic drains are inactive: ballastKubeAutoDrain needs ballastMode=govern", "mode", mode)
	}
	return &kube.Controller{Refs: refs, Watch: client.Watch, Deleted: client.Deleted, Engine: service,
		AutoDrain: own.BallastKubeAutoDrain && mode == engine.Govern, Registered: s.Admin.BrokerIDs, Logger: s.Logger}, nil
}
