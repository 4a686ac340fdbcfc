package main

import (
	"context"
	"net"
	"testing"

	"google.golang.org/grpc"

	"kvstore.example/kvstore/connectors/kafka/internal/kvpb"
)

// serveFeed returns the address of a server that sends the responses to each
// reader, and the acknowledgements that it gets.
func serveFeed(t *testing.T, responses ...*kvpb.ReadFeedResponse) (string, chan *kvpb.AcknowledgeFeedRequest) {
	acknowledged := make(chan *kvpb.AcknowledgeFeedRequest, 10)
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, call grpc.ServerStream) error {
		if method, _ := grpc.MethodFromServerStream(call); method == "/kvstore.v1.FeedService/Acknowledge" {
			request := &kvpb.AcknowledgeFeedRequest{}
			_ = call.RecvMsg(request)
			acknowledged <- request
			return call.SendMsg(&kvpb.AcknowledgeFeedResponse{})
		}
		for _, response := range responses {
			_ = call.SendMsg(response)
		}
		<-call.Context().Done()
		return nil
	}))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String(), acknowledged
}

func openFeedAt(t *testing.T, address string) *stream {
	source := feed{cfg: &config{feed: "f", endpoints: []string{address}}}
	in, err := source.open(context.Background(), "")
	if err != nil {
		t.Fatal(err)
	}
	return in
}

func TestAStreamDropsIdleResponsesAndAcknowledgesNothingByItself(t *testing.T) {
	address, acknowledged := serveFeed(t,
		&kvpb.ReadFeedResponse{Epoch: 7, Position: "first"},
		&kvpb.ReadFeedResponse{Position: "idle"},
		&kvpb.ReadFeedResponse{Position: "changed", Events: []*kvpb.FeedEvent{put("k", "v")}},
	)
	in := openFeedAt(t, address)

	response := <-in.responses
	in.close()

	if response.Position != "changed" || len(acknowledged) != 0 {
		t.Errorf("got %v, and %d acknowledgements", response, len(acknowledged))
	}
}

func TestAStreamAcknowledgesTheNewestPositionBeforeItCloses(t *testing.T) {
	address, acknowledged := serveFeed(t, &kvpb.ReadFeedResponse{Epoch: 7})
	in := openFeedAt(t, address)

	in.acknowledge("older")
	in.acknowledge("newest")
	in.close()

	var last *kvpb.AcknowledgeFeedRequest
	for len(acknowledged) > 0 {
		last = <-acknowledged
	}
	if last.GetPosition() != "newest" || last.GetEpoch() != 7 {
		t.Errorf("got %v", last)
	}
}
